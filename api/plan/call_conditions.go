package plan

import (
	"fmt"
	"strings"

	"quinto/api/protocol"
	"quinto/api/protocol/reply"
	"quinto/fsm"
)

// readConditions reads If-Match and If-None-Match, and returns what is wrong with them.
func (c *call) readConditions() (problems []protocol.FieldError) {
	read := func(header, name string) protocol.Condition {
		value, sent := c.r.Header[header]
		if !sent {
			return protocol.Condition{}
		}
		condition, ok := protocol.ParseCondition(value)
		// Proxies that compress answers make their tags weak. Such a tag is enough for a read (RFC
		// 9110, 13.1.2), but a write must not depend on it.
		if !ok || condition.Loose && (header == "if-match" || !c.r.Safe()) {
			problems = append(problems, protocol.FieldError{Location: "header", Name: name, Description: "The value should be integer between double quotes."})
		}
		return condition
	}
	c.ifMatch, c.ifNoneMatch = read("if-match", "If-Match"), read("if-none-match", "If-None-Match")
	return problems
}

// unmodified returns a 304 if If-None-Match names the current time (conformance row 3.10), and nil
// otherwise.
func (c *call) unmodified(current fsm.Timestamp) *reply.Reply {
	if !c.ifNoneMatch.Names(current) || c.mayHoldAnonymous() {
		return nil
	}
	return &reply.Reply{Status: 304, Header: protocol.Stamp(current), Raised: true}
}

// mayHoldAnonymous reports whether a user's ETag can be of the answer that his browser has kept from
// before he signed in. That has the same ETag, but less in it. Browsers ask with it despite Vary.
func (c *call) mayHoldAnonymous() bool {
	if c.who.User == "" || !strings.HasPrefix(c.r.Header["user-agent"], "Mozilla/") {
		return false
	}
	seconds, _, err := c.anonymousCaching()
	return seconds > 0 || err != nil
}

// checkObject returns a 412 if the conditions do not hold for the object of the request, which may
// be missing.
func (c *call) checkObject() error {
	return c.checkConditions(c.current.Exists(), func() (fsm.Timestamp, error) {
		if c.current.Exists() {
			return c.current.LastModified, nil
		}
		return c.listTime()
	})
}

// checkList returns a 412 if the conditions do not hold for the list.
func (c *call) checkList() error { return c.checkConditions(true, c.listTime) }

func (c *call) listTime() (fsm.Timestamp, error) {
	l, err := c.state.List(c.List)
	if err != nil {
		return 0, err
	}
	return c.scopedTime(l.Timestamp)
}

// checkConditions does what Kinto's _raise_412_if_modified does (conformance rows 3.11 to 3.16).
func (c *call) checkConditions(exists bool, current func() (fsm.Timestamp, error)) error {
	var failed bool
	switch {
	case c.ifNoneMatch.Any && exists, c.ifMatch.Given && !exists:
		failed = true
	case c.ifMatch.Given && !c.ifMatch.Any:
		now, err := current()
		if err != nil {
			return err
		}
		failed = !c.ifMatch.Names(now)
	}
	if !failed {
		return nil
	}
	now, err := current()
	if err != nil {
		return err
	}
	f := &protocol.Error{Status: 412, Errno: protocol.ErrnoModifiedMeanwhile, Message: "Resource was modified meanwhile", Header: protocol.Stamp(now)}
	existing, err := c.existing()
	if err != nil {
		return err
	}
	if existing != nil {
		f.Details = append(append([]byte{'{'}, existing...), '}')
	}
	return f
}

// existing returns the members of a conflict's details that show the object of the request; nil:
// there is none, or the sender may not read it, such as somebody who may only create objects. A
// client with a copy also gets the revision that wrote it, which tells whether a restore loses it.
func (c *call) existing() ([]byte, error) {
	if !c.current.Exists() {
		return nil, nil
	}
	if ok, err := c.mayRead(); !ok || err != nil {
		return nil, err
	}
	visible := c.Visible(c.current)
	members := reply.AppendObject([]byte(`"existing":`), &visible)
	if c.sync.Given && c.current.Revision < fsm.StagedRevision {
		members = fmt.Appendf(members, `,"revision":%d`, c.current.Revision)
	}
	return members, nil
}
