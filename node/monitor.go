package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"quinto/api/protocol"
	"quinto/internal/logging"
	"quinto/internal/openfiles"
	"quinto/plugins"
)

// Limits of the port for metrics and health.
const (
	monitorConnections = 128
	monitorHeadBytes   = 16 << 10
	monitorRead        = 5 * time.Second
	monitorWrite       = 30 * time.Second
)

// ownDefaults replace Kinto's defaults, unless includes names Kinto's plugin. The dashboard and the
// alerts need a fixed prefix, and most requests are faster than Kinto's first bucket.
var ownDefaults = map[string]string{
	"prometheus_prefix":                  "kinto",
	"prometheus_created_metrics_enabled": "false",
	"prometheus_histogram_buckets":       "0.001 0.0025 0.005 0.01 0.025 0.05 0.1 0.25 0.5 1 3 6",
}

// monitor is the port for metrics and health. It shares no limit with the public port, so it also
// answers while that one is flooded.
type monitor struct {
	listener net.Listener
	server   *http.Server
}

// openMonitor opens quinto.metrics_address, if it is set, and adds its metrics to the plugins.
func (n *Node) openMonitor(ctx context.Context) error {
	address := n.config.MetricsAddress
	if address == "" {
		return nil
	}
	metrics, err := n.loadMetrics(ctx)
	if err != nil {
		return err
	}
	ln, err := n.below.Listen(address)
	if err != nil {
		return fmt.Errorf("quinto.metrics_address %s: %w", address, err)
	}
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", fewAtATime(metrics))
	mux.HandleFunc("GET /live", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "live") })
	mux.HandleFunc("GET /ready", n.serveReady)
	mux.HandleFunc("GET /health", n.serveHealth)
	server := &http.Server{Handler: mux, ReadTimeout: monitorRead, WriteTimeout: monitorWrite, MaxHeaderBytes: monitorHeadBytes,
		ConnState: limitStrangers(openfiles.Process().Strangers(monitorConnections)),
		ErrorLog:  slog.NewLogLogger(logging.Named(n.log, "metrics").Handler(), slog.LevelWarn)}
	server.SetKeepAlivesEnabled(false) // idle connections would hold the few slots
	n.monitor = &monitor{ln, server}
	return nil
}

// limitStrangers returns a ConnState that closes a connection when there are more than most. A
// listener that waits instead would let silent connections fail a liveness probe.
func limitStrangers(most int) func(net.Conn, http.ConnState) {
	var mu sync.Mutex
	var open openfiles.Strangers
	return func(conn net.Conn, state http.ConnState) {
		mu.Lock()
		defer mu.Unlock()
		switch state {
		case http.StateClosed:
			open.Remove(conn)
		case http.StateNew:
			if evicted := open.Add(conn, most); evicted != nil {
				_ = evicted.Close() // its reader gets the error
			}
		}
	}
}

// fewAtATime refuses more than monitorConnections requests: h goes on if a connection is closed.
func fewAtATime(h http.Handler) http.HandlerFunc {
	running := make(chan struct{}, monitorConnections)
	return func(w http.ResponseWriter, r *http.Request) {
		select {
		case running <- struct{}{}:
			defer func() { <-running }()
			h.ServeHTTP(w, r)
		default:
			w.Header().Set("Retry-After", "1")
			http.Error(w, "too many requests for metrics at a time", http.StatusServiceUnavailable)
		}
	}
}

// loadMetrics returns what answers GET /metrics.
func (n *Node) loadMetrics(ctx context.Context) (http.Handler, error) {
	s := n.settings(plugins.PrometheusModule, plugins.PrometheusModule)
	if !slices.Contains(n.config.Includes, plugins.PrometheusModule) {
		s.Lookup = func(name string) (text string, ok bool) {
			if text, ok = n.config.Lookup(name); !ok {
				text, ok = ownDefaults[name]
			}
			return text, ok
		}
	}
	p, err := n.known.Load(ctx, s)
	if err != nil && !errors.Is(err, plugins.ErrUnknownModule) {
		return nil, err
	}
	metrics, ok := p.(interface {
		plugins.Metrics
		http.Handler
	})
	if !ok {
		n.log.Warn("quinto.metrics_address has no /metrics: this program was built without the plugin", "plugin", plugins.PrometheusModule)
		return http.NotFoundHandler(), nil
	}
	n.plugins.Metrics = append(n.plugins.Metrics, metrics) // but not its route
	return metrics, nil
}

// MetricsURL returns the root of the port for metrics and health, or "" if there is none.
func (n *Node) MetricsURL() string {
	if n.monitor == nil {
		return ""
	}
	return "http://" + reachable(n.monitor.listener.Addr()) + "/"
}

func (n *Node) serveMonitor() {
	if m := n.monitor; m != nil {
		if err := m.server.Serve(m.listener); !errors.Is(err, http.ErrServerClosed) {
			n.fail(fmt.Errorf("quinto.metrics_address: %w", err))
		}
	}
}

// close waits for running requests, but only briefly. It may be called more than once.
func (m *monitor) close() {
	if m == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), failedGrace)
	defer cancel()
	// They fail only for requests that take too long, and for what is closed already.
	_, _, _ = m.server.Shutdown(ctx), m.server.Close(), m.listener.Close()
}

// serveReady says whether this node should get requests.
func (n *Node) serveReady(w http.ResponseWriter, _ *http.Request) {
	switch err := n.cluster.OutOfRotation(); {
	case n.stopping():
		http.Error(w, "stopping", http.StatusServiceUnavailable)
	case n.state.ClusterID() == "":
		http.Error(w, "not a member of a cluster yet", http.StatusServiceUnavailable)
	case err != nil:
		http.Error(w, OneLine(err), http.StatusServiceUnavailable)
	default:
		fmt.Fprintln(w, "ready")
	}
}

func (n *Node) serveHealth(w http.ResponseWriter, r *http.Request) {
	answer := n.server.BatchPart(r.Context(), &protocol.Request{Method: http.MethodGet, Path: "/__heartbeat__"})
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(answer.Status)
	_, _ = w.Write(answer.Body) // the client may be gone
}

func (n *Node) stopping() bool { return n.ctx.Err() != nil }
