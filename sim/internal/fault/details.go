package fault

import (
	"fmt"

	"dlm/sim/spec"
	"dlm/sim/trace"
)

// These functions describe a fault in the trace, after its name.

func lengthDetails(_ *server, f *spec.Fault) string { return ", for " + trace.Duration(f.For) }

func latencyDetails(s *server, f *spec.Fault) string {
	return ", " + trace.Duration(f.Latency) + " per task" + lengthDetails(s, f)
}

func crashDetails(_ *server, f *spec.Fault) string {
	if f.Power {
		return ", with a power cut"
	}
	return ""
}

func rateDetails(s *server, f *spec.Fault) string {
	return fmt.Sprintf(", %d ppm fast", f.PPM%s.in.Config.RateBound())
}

func slewDetails(_ *server, f *spec.Fault) string {
	return fmt.Sprintf(", timers go by %+d ppm", f.Slew())
}

func clogDetails(s *server, f *spec.Fault) string {
	return lengthDetails(s, f) + map[spec.Direction]string{
		spec.TowardServer: ", to the server",
		spec.TowardClient: ", to the client",
		spec.TowardBoth:   ", both ways",
	}[f.Toward]
}

func peerDetails(s *server, f *spec.Fault) string {
	text := lengthDetails(s, f) + map[spec.Direction]string{
		spec.TowardServer: ", what it sends to",
		spec.TowardClient: ", what it gets from",
		spec.TowardBoth:   ", from and to",
	}[f.Toward]
	for _, peer := range s.affectedPeers(f) {
		text += fmt.Sprintf(" server %d", peer)
	}
	return text
}
