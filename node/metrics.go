package node

import (
	"maps"
	"runtime"
	"slices"

	"quinto/plugins"
	"quinto/plugins/dispatch"
	"quinto/plugins/kit/outbound"
)

// metrics reads this node's own metrics for the plugins.
func (n *Node) metrics() []plugins.Metric {
	if n.stopping() {
		return nil
	}
	all := slices.Concat(n.nodeMetrics(), n.raftMetrics(), n.storeMetrics(), n.indexMetrics())
	all = append(append(all, n.tls.metrics()...), n.filesMetrics()...)
	all = append(all, n.erasureMetrics()...)
	all = append(append(all, n.limiterMetrics()...), n.turnsMetrics()...)
	return append(append(all, n.dispatchMetrics()...), n.backupMetrics()...)
}

func gauge(name, help string, value float64, labels ...plugins.Label) plugins.Metric {
	return plugins.Metric{Name: name, Help: help, Value: value, Labels: labels}
}

func counter(name, help string, value float64, labels ...plugins.Label) plugins.Metric {
	return plugins.Metric{Name: name, Help: help, Value: value, Labels: labels, Counter: true}
}

func truth(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

func (n *Node) nodeMetrics() []plugins.Metric {
	sent, dropped := n.tracer.Counts()
	return []plugins.Metric{
		gauge("build_info", "Always 1. The labels say which program the node runs.", 1, plugins.Label{Name: "name", Value: n.name},
			plugins.Label{Name: "version", Value: n.version.Version}, plugins.Label{Name: "commit", Value: n.version.Commit},
			plugins.Label{Name: "goversion", Value: runtime.Version()}),
		gauge("feature_level", "Feature level of the cluster.", float64(n.state.FeatureLevel())),
		gauge("ready", "1 while this node has caught up and hears a leader.", truth(n.cluster.Ready() == nil)),
		gauge("writable", "1 while this node's disk takes writes.", truth(n.cluster.WriteError() == nil)),
		gauge("streams", "Live streams that are open.", float64(n.hub.Streams())),
		gauge("settings.reload_failed", "1 if the node refused the last reload. A mistake that `quinto reload` finds itself never reaches the node.", truth(n.reloads.failed.Load())),
		gauge("settings.need_restart", "Changed settings that the last reload could not apply.", float64(n.reloads.waiting.Load())),
		counter("traces.sent_spans", "Spans that the collector has taken.", float64(sent)),
		counter("traces.dropped_spans", "Spans that were sent, but that the collector has not taken.", float64(dropped)),
	}
}

func (n *Node) raftMetrics() []plugins.Metric {
	f := n.cluster.Metrics()
	return []plugins.Metric{
		gauge("raft.term", "Raft's current term.", float64(f.Term)),
		gauge("raft.leader", "1 while this node leads.", truth(f.Leads)),
		gauge("raft.leader_known", "1 while this node knows a leader.", truth(f.LeaderKnown)),
		gauge("raft.may_lead", "1 while this node has a vote, room on its disk and a right clock.", truth(f.MayLead)),
		gauge("raft.voters", "Nodes with a vote.", float64(f.Voters)),
		gauge("raft.first_index", "First index of the log that is kept.", float64(f.FirstIndex)),
		gauge("raft.last_index", "Last index of the log.", float64(f.LastIndex)),
		gauge("raft.commit_index", "Index up to which the log is committed, as far as this node knows.", float64(f.CommitIndex)),
		gauge("raft.applied_index", "Index up to which the state is applied.", float64(f.Applied)),
		gauge("raft.revision", "Revision of this node's state.", float64(n.state.Revision())),
		counter("raft.elections", "New leaders that this node has heard of since its start.", float64(f.Elections)),
		counter("raft.terms_led", "Terms that this node has led since its start.", float64(f.TermsLed)),
		counter("raft.log_bytes", "Bytes stored in the log since the start.", float64(f.LogBytes)),
		counter("raft.log_entries", "Entries stored in the log since the start.", float64(f.LogEntries)),
		gauge("raft.behind_entries", "Entries that the leader had applied a moment ago and this node has not.", float64(f.Behind)),
		gauge("raft.pending_writes", "Transactions that wait for the log, on the leader.", float64(f.PendingWrites)),
		gauge("raft.served_calls", "Calls of other nodes that this one is serving.", float64(f.ServedCalls)),
		gauge("cluster.replica", "1 if this node is a read replica. The label has its zone.", truth(f.Replica), plugins.Label{Name: "zone", Value: n.config.Cluster.Zone}),
		gauge("cluster.staleness_seconds", "How old this node's data can be; 0: not known, because it has not caught up since its start.", f.Staleness.Seconds()),
		gauge("cluster.snapshot_bytes", "Size of the snapshot that this node is getting; 0: none.", float64(f.SnapshotBytes)),
		gauge("cluster.snapshot_received_bytes", "How much of that snapshot has come.", float64(f.SnapshotReceived)),
		gauge("cluster.clock_skew_seconds", "Largest difference between this node's clock and another's.", f.ClockSkew.Seconds()),
		gauge("cluster.stuck_followers", "Followers that answer and get no entries, on the leader.", float64(f.StuckFollowers)),
		gauge("cluster.silent_members", "Members that have not answered this node of late.", float64(f.Silent)),
		gauge("cluster.free_bytes", "Free space on the disk of the data folder; 0: not known.", float64(f.FreeBytes)),
		gauge("cluster.disk_bytes", "Size of the disk of the data folder; 0: not known.", float64(f.DiskBytes)),
	}
}

func (n *Node) storeMetrics() []plugins.Metric {
	s := n.store.Stats()
	return []plugins.Metric{
		gauge("store.disk_bytes", "Size of the database.", float64(s.DiskBytes)),
		gauge("store.memtable_bytes", "Memory of what is not flushed.", float64(s.MemTableBytes)),
		gauge("store.cache_bytes", "Size of the block cache.", float64(s.CacheBytes)),
		gauge("store.snapshot_index", "Index of the newest snapshot.", float64(s.SnapshotIndex)),
		gauge("store.compaction_debt_bytes", "Bytes that compactions have yet to work through.", float64(s.CompactionDebt)),
		counter("store.cache_hits", "Blocks found in the cache.", float64(s.CacheHits)),
		counter("store.cache_misses", "Blocks read from the disk.", float64(s.CacheMisses)),
		counter("store.flushes", "Flushes of the database.", float64(s.Flushes)),
		counter("store.flushed_bytes", "Bytes that flushes wrote.", float64(s.FlushedBytes)),
		counter("store.compacted_bytes", "Bytes that compactions wrote.", float64(s.CompactedBytes)),
		counter("store.compactions", "Compactions of the database.", float64(s.Compactions)),
		counter("store.compaction_seconds", "Time spent in compactions.", s.CompactionTime.Seconds()),
	}
}

// limiterMetrics returns the metrics about slots that are shared among users.
func (n *Node) limiterMetrics() (all []plugins.Metric) {
	for _, p := range append(n.server.Limiters(), outbound.Connections()) {
		taken, refused := p.Counts()
		all = append(all, gauge("limiter_slots_taken", "Slots that are held, of each limit that is shared out.", float64(taken), plugins.Label{Name: "of", Value: p.Limit()}),
			gauge("limiter_slots", "Slots that there are, of each limit that is shared out.", float64(p.Size()), plugins.Label{Name: "of", Value: p.Limit()}),
			refusedBy(p.Limit(), float64(refused)))
	}
	return all
}

// turnsMetrics returns the metrics about requests that wait for others.
func (n *Node) turnsMetrics() (all []plugins.Metric) {
	waiting, refused := n.resources.Turns()
	for _, what := range slices.Sorted(maps.Keys(waiting)) {
		all = append(all, gauge("turns.waiting", "Requests that wait for their turn, by what for.", float64(waiting[what]), plugins.Label{Name: "for", Value: what}))
	}
	for _, limit := range slices.Sorted(maps.Keys(refused)) {
		all = append(all, refusedBy(limit, float64(refused[limit])))
	}
	return all
}

func refusedBy(limit string, n float64) plugins.Metric {
	return counter("refused", "Requests, streams and connections that a limit refused, or cut off for others.", n, plugins.Label{Name: "limit", Value: limit})
}

// dispatchMetrics returns the metrics about the notifiers. Only the leader has them, and each
// new leader starts to count from 0.
func (n *Node) dispatchMetrics() (all []plugins.Metric) {
	revision := n.state.Revision()
	for _, s := range sumDeclared(n.dispatcher.Status()) {
		of := plugins.Label{Name: "notifier", Value: s.Name}
		if s.Cursor > 0 || s.Frontier > 0 {
			all = append(all,
				gauge("dispatch.cursor", "Revision up to which everything is delivered, except in partitions that lag.", float64(s.Cursor), of),
				gauge("dispatch.lag", "Revisions that the slowest partition is behind.", float64(max(revision, s.Slowest)-s.Slowest), of))
		}
		all = append(all,
			gauge("dispatch.partitions", "Partitions with undelivered changes.", float64(s.Partitions), of),
			gauge("dispatch.failing_partitions", "Partitions whose last delivery failed.", float64(s.Failing), of),
			counter("dispatch.deliveries", "Deliveries that were taken.", float64(s.Delivered), of),
			counter("dispatch.failures", "Deliveries that failed.", float64(s.Failed), of),
			counter("dispatch.dead_letters", "Changes that were given up.", float64(s.Dead), of),
			counter("dispatch.lost", "Changes that were trimmed before their delivery.", float64(s.Lost), of))
	}
	return all
}

// declaredLabel stands for all webhooks in metadata. No notifier can have this name.
const declaredLabel = "(metadata)"

// sumDeclared joins the notifiers that objects declare. Users decide how many there are, and their
// names contain ids.
func sumDeclared(all []dispatch.Status) (out []dispatch.Status) {
	sum := dispatch.Status{Name: declaredLabel}
	for _, s := range all {
		if !s.Declared {
			out = append(out, s)
			continue
		}
		sum.Partitions += s.Partitions
		sum.Failing += s.Failing
		sum.Delivered += s.Delivered
		sum.Failed += s.Failed
		sum.Dead += s.Dead
		sum.Lost += s.Lost
	}
	if len(out) < len(all) {
		out = append(out, sum)
	}
	return out
}
