package cli

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"dlm/internal/reach"
)

// CheckServers rejects malformed addresses. The client would otherwise retry them until
// --connect-timeout, like host names that do not resolve yet. gRPC validates its own schemes.
func CheckServers(text string) error {
	if strings.Trim(text, ", \t") == "" {
		return errors.New("it is empty; name a server, or unset it to use the default")
	}
	for _, a := range strings.Split(text, ",") {
		if a = strings.TrimSpace(a); a == "" {
			continue
		}
		if err := checkServer(a); err != nil {
			return fmt.Errorf("%q: %w", a, err)
		}
	}
	return nil
}

// HasGRPCScheme reports whether the address has a scheme that only gRPC can resolve.
func HasGRPCScheme(a string) bool {
	if strings.HasPrefix(a, "dns:") && strings.Count(a, ":") > 1 { // dns:50051 is a host and a port
		return true
	}
	return strings.Contains(a, "://") || strings.HasPrefix(a, "unix:") || strings.HasPrefix(a, "unix-abstract:")
}

func checkServer(a string) error {
	const form = "expected HOST:PORT, such as 127.0.0.1:50051"
	a, _ = reach.CutHTTPS(a)
	scheme, rest, ok := strings.Cut(a, "://")
	isScheme := func(name string) bool { return ok && strings.EqualFold(scheme, name) }
	switch {
	case isScheme("http"), isScheme("tcp"), isScheme("grpc"):
		hostPort, _, _ := strings.Cut(rest, "/")
		return withProposal(fmt.Sprintf("%s, without %s://", form, scheme), hostPort)
	case strings.Contains(a, ";") && !HasGRPCScheme(a):
		return withProposal("separate addresses with commas", strings.ReplaceAll(a, ";", ","))
	case HasGRPCScheme(a):
		return nil
	case strings.ContainsAny(a, "\"'` \t"):
		return fmt.Errorf("%s; the address contains quotes or spaces", form)
	}
	host, port, err := net.SplitHostPort(a)
	switch {
	case err != nil && withBrackets(a) != "":
		return withProposal("an IPv6 address needs brackets", withBrackets(a))
	case err != nil || port == "":
		return fmt.Errorf("%s", form)
	case strings.Contains(host, "/") || strings.Contains(port, "/"):
		return fmt.Errorf("%s; the address contains a path", form)
	}
	if n, err := strconv.ParseUint(port, 10, 16); err == nil && n > 0 {
		return nil
	}
	if n, err := net.LookupPort("tcp", port); err != nil || n == 0 {
		return fmt.Errorf("invalid port %q: must be a number from 1 to 65535", port)
	}
	return nil
}

// withProposal returns an error that states the problem and proposes a better address. It omits the
// proposal if CheckServers would reject that address too.
func withProposal(problem, better string) error {
	if CheckServers(better) != nil {
		return errors.New(problem)
	}
	return fmt.Errorf("%s: %s", problem, better)
}

// withBrackets returns HOST:PORT for an IPv6 address with or without a port, and "" for anything else.
func withBrackets(a string) string {
	isIPv6 := func(host string) bool {
		ip, err := netip.ParseAddr(host)
		return err == nil && ip.Is6()
	}
	if isIPv6(a) {
		return net.JoinHostPort(a, "50051")
	}
	if i := strings.LastIndex(a, ":"); i > 0 && isIPv6(a[:i]) {
		return net.JoinHostPort(a[:i], a[i+1:])
	}
	return ""
}

// Addresses returns the addresses in --server, without https://.
func (g *Globals) Addresses() (all []string) {
	for _, a := range strings.Split(g.Server, ",") {
		if a = strings.TrimSpace(a); a != "" {
			a, _ = reach.CutHTTPS(a)
			all = append(all, a)
		}
	}
	return all
}
