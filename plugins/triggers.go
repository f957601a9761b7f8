package plugins

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"quinto/fsm"
	"quinto/fsm/canon"
)

// Enforcer enforces declarations of collections on each write, whatever its route. Each function can be
// nil, and the rules of BeforeCommit hold for all. The order is Mutate, the schemas, Validate,
// BeforeCommit, and AfterWrite.
type Enforcer struct {
	// Keys are in data.quinto. The records of a collection without any of them cost nothing. In a
	// collection with one, only administrators can choose the last_modified of a record.
	Keys []string
	// Mutate can replace the data that a client sends for a record. c.New has no permissions yet.
	Mutate func(ctx context.Context, c *Change) error
	// Validate can refuse a change, or replace c.New.ACL. It is also asked about all groups and
	// collections. In an erasure, it is only asked about the records that a user deletes himself. A refused
	// one stays, without his permissions.
	Validate func(ctx context.Context, c *Change) error
	// AfterWrite is a trigger. It keeps rows and other records in step with records, like a statement-level
	// AFTER trigger of SQL. It is also told of all collections, and of every deletion of a record, or
	// creation in its place. That includes erasures and imports.
	//
	// It gets the changes of one request, which are in one list and have the same sender and cause. tx shows
	// them as done. An *Error undoes them, with all that was done to tx. It must not return one for changes
	// that are Forced. In the DELETE of a list, Old has no body, because all may not fit into memory. View
	// has it.
	AfterWrite func(ctx context.Context, tx Tx, changes []*Change) error
}

// Forced reports whether a change has to happen, because no client could be told of a refusal.
func (c *Change) Forced() bool { return c.Erasure || c.Cause >= ByTask }

// MaxTriggerDepth bounds a chain of changes, each of which a trigger makes because of the one before.
const MaxTriggerDepth = 4

// MaxAnnotationBytes bounds the name and the details of Tx.Annotate.
const MaxAnnotationBytes = 16 << 10

// ErrRefused is in the error of a Tx if a schema, a hook or a limit refuses a change. That change has
// left nothing behind. The error also has an *Error, whose message may quote the record.
var ErrRefused = errors.New("plugins: the change is refused")

// Tx is a transaction that is being decided. Reads see what it has written, and those by Get become its
// conditions. It checks no permissions.
type Tx interface {
	fsm.Reader
	// Stage adds an operation on the rows of a Table, or an OpSetListTimestamp. No hook is told.
	Stage(op fsm.Op) error
	// Update replaces the data of a record, as ServerUser. All hooks are told. Schemas count unless the
	// change is Forced. An import can call neither this method nor the following ones.
	Update(old *fsm.Object, data []byte) error
	// Delete is Update for the deletion of a record, with its file.
	Delete(old *fsm.Object) error
	// Write does an OpPut or OpDelete of a bucket, group, collection or record on behalf of a plugin. user
	// is the plugin's name in histories and events, such as "plugin:shout". All hooks are asked, but no
	// schema. The parent must exist, and Data must be canonical. If a new object HasTime, its empty lists
	// get that time too. fsm.ErrTooLarge: the transaction is full. After any error, tx must be given up.
	Write(user string, op fsm.Op) error
	// Try calls f, and undoes what it has written. Beside the errors of f, it returns fsm.ErrTooLarge if
	// that would not fit into a transaction of its own with room to spare. In Change.After, it
	// returns the refusal of a quota that has no room for its result beside what was written before.
	Try(f func(tx Tx) error) error
	// CheckQuotas returns the refusal of a quota if the change would pass one with what was written so far,
	// and with op. It writes nothing. Outside Change.After, it returns nil.
	CheckQuotas(op fsm.Op) error
	// Annotate gives a name to the change that the request has just made to an object, such as
	// "shop.events.OrderPaid". Notifiers can choose it by that name, and their Payload has the name as
	// "event", and the members of details, a JSON object. It is for Change.After. The error is
	// fsm.ErrTooLarge above MaxAnnotationBytes, or fsm.ErrBadPath if there is no such change.
	Annotate(at fsm.Path, name string, details []byte) error
	// Full reports whether a bucket, or its creator, has used up the quota of stored bytes.
	Full(bucket fsm.Path) (bool, error)
}

// Declaration returns the value of a key in data.quinto of an object. It is nil if o is nil, or if the
// value is missing or null.
func Declaration(o *fsm.Object, key string) canon.Value {
	if o == nil {
		return nil
	}
	if v, ok := canon.Value(o.Data).GetPath("quinto", key); ok && v.Kind() != canon.Null {
		return v
	}
	return nil
}

// InvalidDeclaration returns the 400 for a mistake at a place in data.quinto, such as "rules.read".
func InvalidDeclaration(place, why string) *Error {
	return &Error{Status: http.StatusBadRequest, Location: "body", Name: "data.quinto." + place, Message: why}
}

// CheckDeclaration returns the 400 for a value at a place in data.quinto that is no object, or that has
// more than most members. If keys are given, it can have no others. A missing value passes.
func CheckDeclaration(place string, v canon.Value, most int, keys ...string) error {
	if v != nil && v.Kind() != canon.Object {
		return InvalidDeclaration(place, "The value should be an object.")
	}
	for key := range v.Each {
		if keys != nil && !slices.Contains(keys, key) {
			return InvalidDeclaration(place+"."+key, "Unknown key. There are: "+strings.Join(keys, ", ")+".")
		}
	}
	if v.Len() > most {
		return InvalidDeclaration(place, fmt.Sprintf("There can be at most %d.", most))
	}
	return nil
}

// maxFieldBytes bounds the name of a field that a declaration writes.
const maxFieldBytes = 128

// IsServerField reports whether the server itself sets a field of records.
func IsServerField(name string) bool {
	return slices.Contains([]string{"id", "last_modified", "schema", "attachment"}, name)
}

// CheckDeclaredField returns the 400 for a field of records that no declaration can write.
func CheckDeclaredField(place, field string) error {
	if field == "" || len(field) > maxFieldBytes || strings.Contains(field, ".") || IsServerField(field) {
		return InvalidDeclaration(place, "A field at the top of a record is needed, of up to 128 bytes, and none that the server itself sets.")
	}
	return nil
}
