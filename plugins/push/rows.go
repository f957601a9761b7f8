package push

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"

	"quinto/fsm"
	"quinto/fsm/canon"
)

// All rows are entries: they cause no event, and clients cannot read them.
//
//	/sessions/<user>/push/<id>                  a subscription, beside the user's sessions
//	/buckets/<b>/push-<collection>/<user><id>   empty: that subscription wants this collection
//	/push/all/news/<collection>                 what still has to be sent about a collection
//	/push/all/fences/<first byte of user>       empty: see Push.subscribe
//
// <user> and <collection> are hashes. The second kind is deleted with its bucket, so somebody who
// takes the bucket's name later cannot reach its subscribers.
const (
	users         = fsm.Path("/sessions")
	subscriptions = "push"
	allNews       = fsm.Path("/push/all/news")
	fences        = fsm.Path("/push/all/fences")

	hashBytes = 16
	idBytes   = 8
)

// digest returns the first bytes of a SHA-256 in hexadecimal.
func digest(text string, bytes int) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:bytes])
}

// device names a subscription: the hash of its user, and its id.
type device string

func deviceAt(p fsm.Path) device { return device(p.Parent().ID() + p.ID()) }

func (d device) valid() bool { return len(d) == 2*(hashBytes+idBytes) }

func (d device) user() string { return string(d[:2*hashBytes]) }

func (d device) path() fsm.Path {
	return users.Child(d.user()).Child(subscriptions).Child(string(d[2*hashBytes:]))
}

// in returns the row that says that the device wants a collection.
func (d device) in(collection fsm.Path) fsm.Path { return audience(collection).Child(string(d)) }

// audience returns the list of the devices that want a collection.
func audience(collection fsm.Path) fsm.Path {
	return collection.Parent().Child("push-" + digest(string(collection), hashBytes))
}

func subscriptionsOf(user string) fsm.Path {
	return users.Child(digest(user, hashBytes)).Child(subscriptions)
}

func newsOf(collection fsm.Path) fsm.Path {
	return allNews.Child(digest(string(collection), hashBytes))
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
	ops := []fsm.Op{drop(at)}
	for _, collection := range s.Lists {
		ops = append(ops, drop(deviceAt(at).in(collection)))
	}
	return ops
}

// load returns the row at a path, or nil if there is none.
func load[T any](r fsm.Reader, at fsm.Path) (*T, error) {
	o, err := r.Get(at)
	if err != nil || !o.Exists() {
		return nil, err
	}
	row := new(T)
	if err := json.Unmarshal(o.Data, row); err != nil {
		return nil, fmt.Errorf("%w: %s: %w", fsm.ErrCorrupt, at, err)
	}
	return row, nil
}

// paths returns the rows of a list, the oldest first.
func paths(r fsm.Reader, list fsm.Path) (all []fsm.Path, err error) {
	err = r.Scan(list, fsm.ScanOptions{}, func(o *fsm.Object) bool {
		all = append(all, o.Path)
		return true
	})
	return all, err
}

func put(at fsm.Path, row any) ([]fsm.Op, error) {
	data, err := json.Marshal(row)
	if err == nil {
		data, err = canon.Canonical(data, canon.Limits{})
	}
	return []fsm.Op{{Type: fsm.OpPutSystemRow, Path: at, Data: data}}, err
}

// mark returns the operation that writes an empty row.
func mark(at fsm.Path) fsm.Op { return fsm.Op{Type: fsm.OpPutSystemRow, Path: at, Data: []byte("{}")} }

func drop(at fsm.Path) fsm.Op {
	return fsm.Op{Type: fsm.OpDropSystemRows, Path: at.List(), Members: []string{at.ID()}}
}
