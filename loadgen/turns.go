package loadgen

import "context"

// Turns runs the same workload on several servers, alternating between them after each run, so that
// changes in the machine's load affect all of them. Every other round uses the reverse order.
func Turns(ctx context.Context, servers []Options, each func(server int, r Run)) ([]Report, error) {
	reports := make([]Report, len(servers))
	for n := range servers[0].Runs {
		for i := range servers {
			at := i
			if n%2 == 1 {
				at = len(servers) - 1 - i
			}
			o := servers[at]
			o.Runs = 1
			one, err := Load(ctx, o, func(r Run) { each(at, r) })
			if err != nil {
				return nil, err
			}
			if n == 0 {
				reports[at] = one
				continue
			}
			reports[at].Runs = append(reports[at].Runs, one.Runs...)
		}
	}
	for i := range reports {
		reports[i].Options.Runs = servers[i].Runs
		reports[i].sum()
	}
	return reports, nil
}
