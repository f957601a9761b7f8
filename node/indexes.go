package node

import "quinto/plugins"

// hasRoomForIndexes reports whether indexes may be built. They stop well before writes do.
func (n *Node) hasRoomForIndexes() bool {
	disk, err := n.store.DiskUsage()
	return err != nil || disk.AvailBytes >= 2*uint64(n.config.Health.MinFreeBytes)
}

func (n *Node) indexMetrics() []plugins.Metric {
	s := n.indexes.Stats()
	return []plugins.Metric{
		counter("index.faults", "Indexes that differed from their records, and were built again.", float64(s.Faults)),
		counter("index.overloads", "Times that the indexes of a list would have delayed a large write, and caught up later.", float64(s.Overloads)),
		counter("index.built_objects", "Objects that were read to build indexes.", float64(s.Built)),
		gauge("index.waiting_lists", "Lists that wait for work on their indexes.", float64(s.Waiting)),
	}
}
