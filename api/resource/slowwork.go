package resource

import (
	"context"
	"crypto/rand"
	"errors"

	"quinto/api/protocol"
	"quinto/plugins"
)

// errNeverReady says that a plugin asks for slow work again and again: a fault of the plugin.
var errNeverReady = errors.New("resource: a plugin keeps asking for work before it decides")

// withSlowWork calls decide. If a plugin has to do slow work before it can decide, such as the hash
// of a password, it does that work while the request holds nothing, and calls decide again. A
// request can need such work for the sender and the object of each part of a batch, and for each
// question of a hook.
func (s *Service) withSlowWork(ctx context.Context, client string, decide func(ctx context.Context) (*protocol.Response, *plugins.Deferred)) (*protocol.Response, error) {
	ctx = plugins.WithClient(plugins.WithMemo(ctx), client)
	for range 2*(s.cfg.Current().Limits.BatchRequests+1) + s.hookWorks {
		resp, work := decide(ctx)
		if work == nil {
			return resp, nil
		}
		if err := work.Work(plugins.WithAsker(ctx, s.ask)); err != nil {
			return nil, s.admission.Refused(err)
		}
	}
	return nil, errNeverReady
}

// idBytes is the length of a request's ID, as package api makes it.
const idBytes = 16

// ask implements plugins.Asker. It only creates objects, and never changes one that exists.
func (s *Service) ask(ctx context.Context, method, path string, body []byte) int {
	id := make([]byte, idBytes)
	rand.Read(id) // never fails: crypto/rand ends the program instead
	return s.Do(ctx, &protocol.Request{ID: id, Method: method, Path: path, Body: body, Client: plugins.Client(ctx),
		Header: protocol.Header{"content-type": protocol.JSON, "if-none-match": "*"}}).Status
}
