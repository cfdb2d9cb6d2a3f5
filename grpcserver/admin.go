package grpcserver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/pprof"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"dlm/grpcserver/internal/listener"
)

// Admin serves metrics, health, readiness and profiles over HTTP. It can run before the [Server]
// exists, so it also answers while the data directory is being recovered.
type Admin struct {
	server atomic.Pointer[Server]
}

// Show sets the server that a reports on.
func (a *Admin) Show(s *Server) { a.server.Store(s) }

// Serve serves HTTP on l in the background until stop is called.
func (a *Admin) Serve(l net.Listener, logger *slog.Logger) (stop func()) {
	if logger == nil {
		logger = slog.New(slog.DiscardHandler)
	}
	s := &http.Server{
		Handler: a.pages(), ReadHeaderTimeout: 5 * time.Second,
		ErrorLog:    slog.NewLogLogger(logger.Handler(), slog.LevelWarn),
		IdleTimeout: time.Minute, ConnState: atMost(adminConns),
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return context.WithValue(ctx, remoteKey{}, !listener.OneMachine(c))
		},
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		if err := s.Serve(l); err != nil && err != http.ErrServerClosed {
			logger.Error("the admin listener failed; metrics, health and profiles are unavailable", "error", err)
		}
	}()
	return func() {
		if err := s.Close(); err != nil {
			logger.Warn("cannot close the admin listener", "error", err)
		}
		<-ended
	}
}

// remoteKey is the context key that says whether a request comes from another machine.
type remoteKey struct{}

// adminConns is how many connections there may be to these pages: they use descriptors that the disk needs.
const adminConns = 16

// atMost closes the connections beyond most.
func atMost(most int64) func(net.Conn, http.ConnState) {
	var open atomic.Int64
	return func(c net.Conn, state http.ConnState) {
		switch state {
		case http.StateNew:
			if open.Add(1) > most {
				_ = c.Close()
			}
		case http.StateClosed, http.StateHijacked:
			open.Add(-1)
		}
	}
}

func (a *Admin) pages() http.Handler {
	mux := http.NewServeMux()
	registry := prometheus.NewRegistry()
	registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}), a)
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok: the process is running") })
	mux.HandleFunc("GET /readyz", a.ready)
	mux.HandleFunc("GET /status", a.status)
	mux.HandleFunc("GET /debug/pprof/", pprof.Index)
	mux.HandleFunc("GET /debug/pprof/cmdline", pprof.Cmdline)
	mux.HandleFunc("GET /debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("GET /debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("GET /debug/pprof/trace", pprof.Trace)
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintln(w, "/metrics      for Prometheus\n/healthz      200 while the process is running\n/readyz       200 while this member knows the leader, has caught up and awaits no promotion\n/status       this member's own view of its disk and of the other members\n/debug/pprof/ profiles")
	})
	return mux
}

var errNoServer = errors.New("recovering the data directory, or waiting for a cluster to join")

func (a *Admin) status(w http.ResponseWriter, r *http.Request) {
	if s := a.server.Load(); s != nil {
		s.writeStatus(r.Context(), w)
	} else {
		fmt.Fprintln(w, "not ready:", errNoServer)
	}
}

func (a *Admin) ready(w http.ResponseWriter, r *http.Request) {
	why := errNoServer
	if s := a.server.Load(); s != nil {
		why = s.notReady()
	}
	if why != nil {
		remote, _ := r.Context().Value(remoteKey{}).(bool)
		http.Error(w, "not ready: "+reasonFor(!remote, why), http.StatusServiceUnavailable)
		return
	}
	fmt.Fprintln(w, "ok: serving")
}

// Describe implements prometheus.Collector. It sends no descriptors, which makes the collector
// unchecked, because the server may not exist yet.
func (a *Admin) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (a *Admin) Collect(out chan<- prometheus.Metric) {
	if s := a.server.Load(); s != nil {
		s.Metrics().Collect(out)
	}
}
