package push

import (
	"quinto/fsm"
	"quinto/plugins"
)

var (
	// subscriptions end with the user's sessions.
	subscriptions = plugins.NewTable[subscription](plugins.TableOptions{Path: users + "/{user}/push", Credentials: true})
	// audiences have a list for each collection, by its Digest, with a row for each device that wants it.
	// They are deleted with their bucket, so somebody who takes its name later cannot reach its
	// subscribers.
	audiences = plugins.NewTable[struct{}](plugins.TableOptions{Path: "/buckets/*/push-*"})
	// allNews has what still has to be sent about a collection, by its Digest.
	allNews = plugins.NewTable[news](plugins.TableOptions{Path: "/push/all/news"})
	// fences are by the first byte of the Digest of a user: see Push.subscribe.
	fences = plugins.NewTable[struct{}](plugins.TableOptions{Path: "/push/all/fences"})
)

const (
	users    = fsm.Path("/sessions")
	idLength = 16 // of a subscription
)

// idOf returns the id of the subscription with an endpoint.
func idOf(endpoint string) string { return plugins.Digest(endpoint)[:idLength] }

// device names a subscription: the hash of its user, and its id.
type device string

func deviceAt(p fsm.Path) device { return device(p.Parent().ID() + p.ID()) }

func (d device) valid() bool { return len(d) == plugins.DigestLength+idLength }

func (d device) user() string { return string(d[:plugins.DigestLength]) }

func (d device) path() fsm.Path {
	return subscriptions.List(d.user()).Child(string(d[plugins.DigestLength:]))
}

// in returns the row that says that the device wants a collection.
func (d device) in(collection fsm.Path) fsm.Path { return audience(collection).Child(string(d)) }

// audience returns the list of the devices that want a collection.
func audience(collection fsm.Path) fsm.Path {
	return audiences.List(collection.Parent().ID(), plugins.Digest(string(collection)))
}

func newsOf(collection fsm.Path) fsm.Path {
	return allNews.List().Child(plugins.Digest(string(collection)))
}

// anyRecord returns a record that cannot exist. Whoever may read it may read all of the collection.
func anyRecord(collection fsm.Path) fsm.Path { return collection.Child("records").Child("*") }

// subscription is what is stored about a device.
type subscription struct {
	User     string     `json:"user"`
	Session  string     `json:"session"` // see plugins.Host
	Endpoint string     `json:"endpoint"`
	Keys     keys       `json:"keys"`
	Lists    []fsm.Path `json:"lists"` // collections, sorted
}

// end returns the operations that delete the subscription at a path.
func (s *subscription) end(at fsm.Path) []fsm.Op {
	ops := []fsm.Op{subscriptions.Delete(at)}
	for _, collection := range s.Lists {
		ops = append(ops, audiences.Delete(deviceAt(at).in(collection)))
	}
	return ops
}

// paths returns the rows of a list, the oldest first.
func paths(r fsm.Reader, list fsm.Path) (all []fsm.Path, err error) {
	err = r.Scan(list, fsm.ScanOptions{}, func(o *fsm.Object) bool {
		all = append(all, o.Path)
		return true
	})
	return all, err
}
