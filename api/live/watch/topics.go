package watch

import (
	"quinto/fsm"
	"quinto/plugins"
)

// The depths of the paths of a bucket, and of a collection or a group.
const (
	BucketDepth     = 2
	collectionDepth = 4
)

// Ancestor returns the beginning of a path, up to a depth.
func Ancestor(p fsm.Path, depth int) fsm.Path {
	for range p.Depth() - depth {
		p = p.List()
	}
	return p
}

// Topic sorts events, so that a watch need not look at most of them. An event can only mean something
// for a watch that has one of its topics.
type Topic struct {
	path fsm.Path
	all  bool // of a bucket: with everything in it. A collection always has its records.
}

var (
	flushes     = Topic{path: "flush"}
	memberships = Topic{path: "members"}
)

// TopicsOf appends the topics of an event.
func TopicsOf(topics []Topic, e *fsm.Event) []Topic {
	switch {
	case e.Action == fsm.ActionFlush:
		return append(topics, flushes)
	case isGroup(e.Path), e.Action == fsm.ActionDeleteTree && isBucket(e.Path):
		topics = append(topics, memberships)
	}
	return append(topics, Topic{path: Ancestor(e.Path, collectionDepth)}, Topic{Ancestor(e.Path, BucketDepth), true})
}

// Topics returns the topics of the watch, for the events of v after a revision. nil: it needs all
// events. Errors are those of the store.
func (w *Watch) Topics(v *fsm.View, after fsm.Revision) ([]Topic, error) {
	if w.scope.Depth() < BucketDepth {
		return nil, nil
	}
	topics := []Topic{flushes, {Ancestor(w.scope, BucketDepth), w.scope.Depth() < collectionDepth}}
	if w.scope.Depth() >= collectionDepth {
		topics = append(topics, Topic{path: Ancestor(w.scope, collectionDepth)})
	}
	if account, ok := plugins.AccountOf(w.User()); ok {
		topics = append(topics, Topic{path: account})
	}
	since, err := regroupedAt(v, w.User())
	if w.User() != "" && since > after {
		topics = append(topics, memberships)
	}
	return topics, err
}
