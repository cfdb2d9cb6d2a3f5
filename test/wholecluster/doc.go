// Package wholecluster runs real servers, Go clients and HTTP callers in a testing/synctest bubble,
// under drawn operator actions and faults. It covers what the simulator leaves out: starting and
// joining, peer connections, names, HTTP, and the goroutines around replica and client/engine.
//
//	draw.go, plan.go             a seed becomes a plan: steps, each with its faults
//	actions.go, operator.go      what the operator does in a step, and how it waits and repairs
//	restore.go                   a restore or a recovery, also beside running holders
//	faults.go                    what breaks meanwhile
//	routes.go                    dead addresses, a load balancer, and clients that must get past them
//	holders.go                   fleet plans: hundreds of clients, and the connections that they open
//	overload.go                  overload plans: such a fleet on servers with a capacity
//	starvation.go                starvation plans: other processes take a server's CPU time
//	full.go                      full plans: more clients than the connection limit allows
//	outage.go                    outage plans: five voters lose members, links and sites
//	callers.go, courier.go       HTTP plans: callers whose requests are lost, repeated and delayed
//	audit.go                     what must hold for those callers
//	slips.go                     slip plans: --name and --advertise are copied to other machines
//	mistakes*.go                 mistake plans: a forgotten volume, bootstraps beside a cluster, a short wait
//	snapshots.go                 snapshot plans: all machines are rolled back, and clocks are wrong
//	downloads.go                 download plans: after a rollback, one member returns too late for the log
//	jobs.go, jobfaults.go        job plans: work under Lead, and what happens to it
//	tight.go                     tight plans: such jobs with shorter TTLs than the manual recommends
//	account.go, sidecar.go       the resource that those jobs change, and their proxy
//	divide*.go                   partition plans: workers under Divide join, leave, crash and are cut off
//	schedule.go, history.go      history plans: scheduled jobs, and their records
//	storage*.go                  storage plans: the life of files on small, unequal disks
//	expiry*.go                   expiry plans: tokens expire and are replaced, and their issuer fails
//	machine.go                   a data directory, a server process and its supervisor
//	network.go, tcp.go           hosts, partitions, latency, retransmission
//	resolver.go, disk.go         DNS; the simulator's disk
//	workload.go                  Go applications, and an HTTP caller for each process
//	ledger.go, checkers.go       what must hold
//	exceptions.go, excuses.go    what no server can detect, and how much may go unjudged
//	world.go, trace.go           the loop that drives all this, and its log
//
// # Checkers
//
//   - A lock has one holder across all processes, no token is granted twice, and tokens grow.
//   - That holds for tokens also after all machines are rolled back, and a newer copy that boots
//     late is fenced. Tokens follow no implausible clock, and no minority of clocks.
//   - A restored or recovered cluster grants no lock that a job of the old one still holds, and a member
//     that returns empty creates no cluster, whether or not it hears the others.
//   - In a download plan the late member is fenced, or has the cluster's files. A sound one is never fenced.
//   - Nothing panics, and no goroutine outlives its server or client.
//   - Within 60 seconds after the last fault has healed, the members are exactly the machines in
//     service, each is ready, and every client gets a lock.
//   - If a route to a working cluster exists, a client finds it within 2.5 seconds and 50 round
//     trips, and a session that only renews survives the search.
//   - In a job plan no update is lost: with fencing never, and without only in a pause or a rollback.
//     No job stops while it can reach a member that reaches the leader. A lease after a rollback,
//     nobody works under a hold that the cluster has forgotten.
//   - In a partition plan a partition's tokens grow, and its work overlaps only with another worker's that
//     has outlived its stop margin under a fault. A join or a leave is balanced within a second and ten
//     round trips, plus the time to stop, and moves only what it must. A failover moves nothing. At rest
//     a worker sends only renewals, a lookup every 5 seconds, and the repeats of its watch.
//   - In a history plan each record agrees with what its holder was told, also in a full history. A
//     minimum hold time lasts as long as was asked, and after a crash no longer.
//   - In a storage plan appends stop no lock and no delete, and are refused only if no quorum has
//     room. A member on which the files fit becomes ready, and any other names its disk. No
//     acknowledged byte is lost, and no read mixes two files. Locks also work on disks that are
//     nearly full for other reasons.
//   - In an expiry plan every hold stays usable, and every waiter keeps its place. An expired token
//     gets no new work, nor does one of a former audience or address. New work does not fail while
//     the client has a valid token. Servers fetch keys at a bounded rate.
//   - In a fleet plan no holder loses its lock, and the start, a pause and a kill of the leader each
//     cause a bounded number of connections per client.
//   - In an overload plan the same holds through one crowd or failure, while renewals take up to 30%
//     of the capacity, and while others open ever more sessions. A crowd does not move leadership.
//     After a time beyond the capacity, all holders get their locks back.
//   - A starved leader gives way within 10 seconds, and no holder loses its lock. Leadership stays if
//     a follower is starved, or every member.
//   - Clients beyond the connection limit cost no holder its lock at a failover.
//   - In an outage plan any three connected voters of five grant locks, and a holder survives the loss
//     of a site. A vote moves only to a spare, and not in a brief outage. Only the operator removes
//     members.
//   - In an HTTP plan no held_ms outlasts the next grant (G2), all copies of a request have one
//     result and one effect (G4), a waiter keeps its place (G7), and a caller that has finished
//     neither holds nor waits (G8).
//   - Only a server with a defective directory exits. So a clone never stops its original, and
//     another cluster never fences a member of a cluster with several voters.
//   - A defective directory is refused once a witness can reach it, and stays refused.
//   - --rejoin acts on a defective directory only, never on one that has granted locks in another
//     cluster, and never while the other members lack a quorum.
//
// Each call of ledger.fail needs a mutant whose Says quotes it, or a case as in rejects_test.go.
//
// # Releases
//
// scripts/regressions copies this package into the last release, and compiles it there with a tag
// such as release0.12. A file that needs a newer API must exclude itself by that tag.
// TestAgainstRelease compares the two programs.
//
// # Limits
//
// A seed fixes the plan and all randomness, but not the order of goroutines within an instant, so a
// rare failure may need -count to repeat. Links have unlimited bandwidth, and computing takes virtual
// time only in overload and starvation plans. A process cannot be frozen: a pause only delays its traffic. Code that
// needs a *net.TCPConn does not run, and neither does cmd/server. Virtual time stands still while a
// goroutine waits for a sync.Mutex, so nothing may sleep while it holds one.
package wholecluster
