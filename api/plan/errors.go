package plan

import (
	"context"
	"errors"
	"time"

	"quinto/api/protocol"
	"quinto/api/protocol/reply"
	"quinto/fsm"
	"quinto/plugins"
)

// Render makes a complete answer, with what from has. The error is that of from.
func (p *Planner) Render(out *reply.Reply, from reply.Source) (*protocol.Response, error) {
	if p.hasHidden {
		from = visibleSource{from, p}
	}
	return out.Render(from)
}

// Answer is Render, or the answer to an error.
func (p *Planner) Answer(out *reply.Reply, err error, from reply.Source) *protocol.Response {
	var resp *protocol.Response
	if err == nil {
		resp, err = p.Render(out, from)
	}
	if err != nil {
		return p.Error(err).Response()
	}
	return resp
}

// Error returns the answer for an error. It is the only place where errors become answers.
func (p *Planner) Error(err error) *protocol.Error {
	retryAfter := int(p.cfg.Timeouts.RetryAfter / time.Second)
	var answer *protocol.Error
	var refused *plugins.Error
	var hook *plugins.Unavailable
	var full *fsm.Overload
	var frozen *fsm.Frozen
	switch {
	case errors.As(err, &answer):
		return answer
	case errors.As(err, &hook):
		return protocol.Unavailable(hook.Message, retryAfter)
	case errors.As(err, &refused):
		return pluginError(refused)
	case errors.As(err, &frozen):
		answer = protocol.Unavailable("The bucket is frozen. Nothing was done.", retryAfter)
		answer.Details = []byte(`{"frozen":true}`)
		answer.Header = append(answer.Header, protocol.Field("Connection", "close")) // its name may have moved in DNS
		return answer
	case errors.As(err, &full):
		return protocol.Unavailable(protocol.Overloaded(full.Limit), retryAfter)
	case errors.Is(err, fsm.ErrTimeOver) && errors.Is(err, context.DeadlineExceeded):
		return protocol.Unavailable(protocol.Overloaded("quinto.request_timeout_seconds"), retryAfter)
	case errors.Is(err, fsm.ErrTooManyNames):
		return protocol.TooLarge("An object may have 10,000 members and principals, and one request may change as many.")
	case errors.Is(err, fsm.ErrTooLarge):
		return protocol.TooLarge("The request changes more than one transaction may.")
	case errors.Is(err, fsm.ErrNoSpace):
		return protocol.InsufficientStorage(retryAfter)
	case errors.Is(err, fsm.ErrUnknownOutcome):
		return protocol.Unavailable(protocol.UnknownOutcome, retryAfter)
	case errors.Is(err, fsm.ErrNoLeader), errors.Is(err, fsm.ErrNotLeader), errors.Is(err, fsm.ErrOverloaded), errors.Is(err, fsm.ErrHalted),
		errors.Is(err, fsm.ErrClosed), errors.Is(err, fsm.ErrTimeOver), errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return protocol.Unavailable(protocol.Overloaded(""), retryAfter)
	}
	p.log.Error("request failed", "error", err)
	return protocol.Internal(p.cfg.Project.ErrorInfoLink)
}

// pluginError returns the answer for the refusal of a plugin.
func pluginError(v *plugins.Error) *protocol.Error {
	if len(v.Fields) > 0 {
		problems := make([]protocol.FieldError, 0, len(v.Fields))
		for _, p := range v.Fields {
			problems = append(problems, protocol.FieldError{Location: p.Location, Name: p.Name, Description: p.Description, Errno: p.Errno})
		}
		return protocol.Invalid(problems...)
	}
	if v.Location != "" {
		return protocol.Invalid(protocol.FieldError{Location: v.Location, Name: v.Name, NoName: v.Name == "", Description: v.Message})
	}
	f := &protocol.Error{Status: v.HTTPStatus(), Errno: v.Errno, Title: v.Title, Message: v.Message, Details: v.Details, Header: headerFields(v.Header), FromView: true}
	if f.Errno == 0 {
		f.Errno = map[int]int{400: protocol.ErrnoInvalidParameters, 401: protocol.ErrnoMissingAuth, 403: protocol.ErrnoForbidden, 404: protocol.ErrnoInvalidID,
			409: protocol.ErrnoConstraint, 412: protocol.ErrnoModifiedMeanwhile, 413: protocol.ErrnoTooLarge}[f.Status]
	}
	if f.Errno == 0 {
		f.Errno = protocol.ErrnoUndefined
	}
	return f
}

// CheckHistory refuses a revision that a client shows if a restore has undone it
// (docs/how-to/restore.md): what the client has read since the backup may never come back.
func CheckHistory(v *fsm.View, shown fsm.Revision) error {
	epochs, err := v.Epochs()
	if err == nil && epochs.Lost(shown) {
		err = &protocol.Error{Status: 410, Errno: protocol.ErrnoModifiedMeanwhile,
			Message: "This token is of a state that was lost: the service was restored from a backup. Forget it, and read everything anew."}
	}
	return err
}
