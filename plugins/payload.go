package plugins

import (
	"strconv"
	"strings"

	"quinto/fsm"
	"quinto/fsm/canon"
)

// GroupNotifier is a Notifier that can get Kinto's events. Kinto has one event for all objects
// of a list that one request created, updated or deleted, instead of one for each object. The
// dispatcher makes one delivery of such a group, with the id and the place of its first object.
// Delivery.Impacted has all objects. Objects of several partitions are also one delivery, which has
// its place in the order of each partition. A request that changes more than MaxImpacted objects
// makes several deliveries.
type GroupNotifier interface {
	// Grouped reports whether the notifier wants groups. The result must not change while the
	// node runs.
	Grouped() bool
}

// MaxImpacted limits the objects of one delivery to a GroupNotifier, counted by the operations
// of the request that changed them.
const MaxImpacted = 200

// Impacted is one object that a request changed.
type Impacted struct {
	Event *fsm.Event  // read only
	Old   *fsm.Object // before; nil on create
	New   *fsm.Object // after; nil on delete
}

// SameGroup reports whether two events belong to the same event in Kinto: they come from one
// request, and have the same list and action (kinto.core.events, EventCollector). In Kinto, each
// account is in a list of its own (kinto.plugins.accounts, get_parent_id). An event with a name stays alone.
// A delivery names one user, so the changes of a plugin, or of another user in a batch, are another group.
func SameGroup(a, b *fsm.Event) bool {
	if a.Path != b.Path && KindName(a.Path) == AccountKind || a.Revision != b.Revision && (a.Annotation != "" || b.Annotation != "") {
		return false
	}
	return len(a.RequestID) > 0 && string(a.RequestID) == string(b.RequestID) && a.Action == b.Action && a.Path.List() == b.Path.List() &&
		a.UserID == b.UserID && a.Position/MaxImpacted == b.Position/MaxImpacted
}

// Payload returns the payload of Kinto's ResourceChanged event for a delivery
// (kinto.core.events, notify_resource_event), with its impacted objects and the revision, as
// JSON. Stored JSON is copied unchanged.
//
// Unlike in Kinto, uri is always that of the first object, and <resource>_id is always present,
// even if the object was created with a POST to its list. timestamp is that object's
// last_modified. A flush has no object.
func Payload(d *Delivery) []byte {
	impacted := d.Impacted
	if impacted == nil {
		impacted = []Impacted{{Event: d.Event, Old: d.Old, New: d.New}}
	}
	b := appendRevision(appendPayload(make([]byte, 0, 512+payloadSize(impacted)), d.Event), d.Event)
	if d.Event.Action == fsm.ActionFlush {
		return append(b, `,"impacted_objects":[]}`...)
	}
	b = append(b, `,"impacted_objects":[`...)
	for i := range impacted {
		if i > 0 {
			b = append(b, ',')
		}
		b = impacted[i].append(b)
	}
	return append(b, "]}"...)
}

// ShortPayload returns what Kinto's own listeners send for an event: the payload without the
// objects. It also has the revision and the id of the delivery, with which a receiver can
// recognise a repeated delivery.
func ShortPayload(d *Delivery) []byte {
	b := appendRevision(appendPayload(make([]byte, 0, 512), d.Event), d.Event)
	return append(appendMember(b, "delivery_id", d.ID), '}')
}

// appendPayload appends Kinto's own members, without the closing brace.
func appendPayload(b []byte, e *fsm.Event) []byte {
	b = append(b, `{"timestamp":`...)
	b = strconv.AppendInt(b, int64(e.LastModified), 10)
	b = appendMember(b, "action", e.Action.String())
	if e.Action != fsm.ActionFlush {
		b = appendMember(b, "uri", string(e.Path))
	}
	if e.UserID == "" {
		b = append(b, `,"user_id":null`...)
	} else {
		b = appendMember(b, "user_id", e.UserID)
	}
	if e.Action == fsm.ActionFlush {
		return b
	}
	b = appendMember(b, "resource_name", KindName(e.Path))
	Segments(e.Path, func(plural, id string) bool {
		b = appendMember(b, strings.TrimSuffix(plural, "s")+"_id", id)
		return true
	})
	if n := len(e.Annotation); n > len("{}") {
		b = append(append(b, ','), e.Annotation[1:n-1]...)
	}
	return b
}

// EventName returns the name that Tx.Annotate has given to an event, or "".
func EventName(e *fsm.Event) string {
	v, _ := canon.Value(e.Annotation).Get("event")
	name, _ := v.String()
	return name
}

func appendRevision(b []byte, e *fsm.Event) []byte {
	return strconv.AppendUint(append(b, `,"revision":`...), uint64(e.Revision), 10)
}

// append appends the object after and before the change. After a delete, it appends the
// tombstone, as Kinto does.
func (i *Impacted) append(b []byte) []byte {
	b = append(b, `{"new":`...)
	if i.New != nil {
		b = canon.Splice(b, i.New.Path.ID(), int64(i.New.LastModified), outgoing(i.New))
	} else {
		b = canon.Splice(b, i.Event.Path.ID(), int64(i.Event.LastModified), canon.Value(`{"deleted":true}`))
	}
	if i.Old != nil {
		b = canon.Splice(append(b, `,"old":`...), i.Old.Path.ID(), int64(i.Old.LastModified), outgoing(i.Old))
	}
	return append(b, '}')
}

// outgoing returns the data of o without what must not leave the service: the hash of an
// account's password, which would help to guess the password.
func outgoing(o *fsm.Object) canon.Value {
	if KindName(o.Path) == AccountKind {
		return canon.Delete(o.Data, "password")
	}
	return o.Data
}

func appendMember(b []byte, name, value string) []byte {
	b = append(b, ',')
	b = canon.AppendString(b, name)
	b = append(b, ':')
	return canon.AppendString(b, value)
}

func payloadSize(impacted []Impacted) (n int) {
	for i := range impacted {
		for _, o := range []*fsm.Object{impacted[i].Old, impacted[i].New} {
			if o != nil {
				n += len(o.Data) + 80
			}
		}
	}
	return n
}
