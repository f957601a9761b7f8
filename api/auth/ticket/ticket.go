// Package ticket has tickets for streams. A ticket replaces the Authorization header for clients
// that cannot send one, such as a browser's EventSource. Authenticated users get tickets. A ticket
// works once, on any node, and only for a short time.
//
// Only the hash of a ticket is stored, in one of a fixed number of replicated settings. A new
// ticket takes a setting without a valid one. Its API is not stable.
package ticket

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	_ "embed"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"quinto/api/auth/session"
	"quinto/api/protocol"
	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
	"quinto/plugins/kit/fairqueue"
	"quinto/plugins/kit/stamp"
)

const (
	// Path gives tickets to POST, below the version prefix.
	Path = "/stream-tickets"
	// Param is the parameter of a stream with the ticket.
	Param = "_ticket"
	// Lifetime is how long a ticket works.
	Lifetime = 30 * time.Second
	// StreamTime is how long a stream with a ticket lasts if the user's credentials can expire: the
	// ticket does not know when. After that, the client needs a new ticket.
	StreamTime = 5 * time.Minute

	secretBytes = 32
	prefix      = plugins.CachePrefix + "tickets/" // of the settings
	slots       = 1 << 14                          // settings; at most half of them are in use, so that a free one is soon found
	attempts    = 40                               // to find a free one
)

var errUnknown = &protocol.Error{Status: http.StatusUnauthorized, Errno: protocol.ErrnoMissingAuth, Title: "Unauthorized", Message: "The ticket is not known: it works once, and not for long."}

// Tickets gives tickets, on the leader. It is safe for concurrent use.
type Tickets struct {
	limiter *fairqueue.Limiter
	// deadlines has, for each setting, that of the last ticket which this node has put there, in ms.
	// The state does not show the tickets that are on their way into the log.
	deadlines [slots]atomic.Int64
}

// New returns a Tickets.
func New() *Tickets { return &Tickets{limiter: fairqueue.NewLimiter("tickets", slots/2, 0)} }

//go:embed openapi.yaml
var openAPI string

// Routes returns the endpoints: one gives a ticket, by the other a node asks the leader to use one.
func (t *Tickets) Routes() []plugins.Route {
	return []plugins.Route{
		{Method: http.MethodPost, Path: Path, Name: "stream-tickets", Plan: t.give, OpenAPI: openAPI},
		{Method: http.MethodDelete, Path: Path + "/:place", Name: "stream-ticket", Plan: use},
	}
}

// IsPath reports whether a path is one of Routes. A read-only server answers these too: tickets are
// like what Kinto stores in its cache, which it does even then, and change nothing that a client
// reads.
func IsPath(path string) bool { return path == Path || strings.HasPrefix(path, Path+"/") }

// slot is the setting for a ticket with this hash.
func slot(hash []byte) string { return fmt.Sprintf("%04x", slotNumber(hash)) }

func slotNumber(hash []byte) uint16 { return binary.BigEndian.Uint16(hash) % slots }

func (t *Tickets) give(_ context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	if r.UserID == "" {
		return nil, plugins.ErrDenied
	}
	uri, err := readURI(r.Body)
	if err != nil {
		return nil, err
	}
	reservation := t.limiter.Take(fairqueue.By(r.Client, r.UserID), 1, given(r.Now))
	if reservation == nil {
		return nil, &fsm.Overload{Limit: t.limiter.Limit()}
	}
	time.AfterFunc(Lifetime, reservation.Free)
	deadline := r.Now + fsm.Timestamp(Lifetime.Milliseconds())
	ticket, hash, err := t.generate(r, uri, deadline)
	if err != nil {
		return nil, err
	}
	value := binary.BigEndian.AppendUint64(nil, uint64(deadline))
	by, err := session.Of(r.Header["authorization"], r.View)
	noted, failed := stamp.Of(stamp.Ticket, r.UserID, r.View)
	if err = errors.Join(err, failed); err != nil {
		return nil, err
	}
	value = append(append(value, hash[:]...), r.UserID+ownerEnd+by+ownerEnd+noted...)
	return &plugins.RoutePlan{
		Audit: plugins.Audit{Skip: true},
		Ops:   []fsm.Op{{Type: fsm.OpSetSetting, Name: prefix + slot(hash[:]), Value: value}},
		Response: plugins.RouteResponse{Status: http.StatusCreated, Header: map[string]string{"Cache-Control": "no-store"},
			Body: fmt.Appendf(nil, `{"ticket":"%s","expires_in":%d}`, ticket, int(Lifetime/time.Second))},
	}, nil
}

// given is the use of a reservation by a ticket that was given at this time.
type given fsm.Timestamp

// Idle implements fairqueue.Use.
func (g given) Idle() int64 { return int64(g) }

// End implements fairqueue.Use. The ticket works until another one overwrites it.
func (given) End() bool { return true }

// generate makes a ticket. It looks for a setting without a valid ticket, and gives up after some
// attempts. With a nil uri, the ticket is for any stream.
func (t *Tickets) generate(r *plugins.RouteRequest, uri *url.URL, deadline fsm.Timestamp) (ticket string, hash [sha256.Size]byte, err error) {
	settings, ok := r.View.(fsm.SettingReader)
	for range attempts {
		secret := make([]byte, secretBytes)
		rand.Read(secret) // never fails: crypto/rand ends the program instead
		ticket = base64.RawURLEncoding.EncodeToString(secret)
		if uri != nil {
			ticket += ending(uri.Path, uri.RawQuery)
		}
		hash = sha256.Sum256([]byte(ticket))
		if !ok {
			break
		}
		own := &t.deadlines[slotNumber(hash[:])]
		if last := own.Load(); last >= int64(r.Now) || !own.CompareAndSwap(last, int64(deadline)) {
			continue
		}
		var old []byte
		if old, err = settings.Setting(prefix + slot(hash[:])); err != nil || len(old) < 8 || fsm.Timestamp(binary.BigEndian.Uint64(old)) < r.Now {
			break
		}
	}
	return ticket, hash, err
}

// use deletes a ticket and answers whose it was. Requests for the same path are decided one after
// the other, so only one of two that use the same ticket succeeds.
func use(_ context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	settings, ok := r.View.(fsm.SettingReader)
	if !ok {
		return nil, errUnknown
	}
	hash := sha256.Sum256(r.Body)
	at := slot(hash[:])
	value, err := settings.Setting(prefix + at)
	if err != nil {
		return nil, err
	}
	const head = 8 + sha256.Size
	if at != r.Params["place"] || len(value) <= head || !bytes.Equal(value[8:head], hash[:]) || fsm.Timestamp(binary.BigEndian.Uint64(value)) < r.Now {
		return nil, errUnknown
	}
	return &plugins.RoutePlan{
		Audit:    plugins.Audit{Skip: true},
		Ops:      []fsm.Op{{Type: fsm.OpSetSetting, Name: prefix + at}},
		Response: plugins.RouteResponse{Status: http.StatusOK, Body: canon.AppendString(nil, string(value[head:]))},
	}, nil
}

// Claim returns the request that uses a ticket for r.
func Claim(r *protocol.Request, ticket string) *protocol.Request {
	hash := sha256.Sum256([]byte(ticket))
	return &protocol.Request{ID: r.ID, Method: http.MethodDelete, Path: Path + "/" + slot(hash[:]), Header: protocol.Header{}, Body: []byte(ticket),
		Scheme: r.Scheme, Host: r.Host, Prefix: r.Prefix, Client: r.Client}
}

// ownerEnd separates the user, the session and the stamp in the owner of a ticket.
const ownerEnd = "\x00"

// Split returns the user of a ticket's owner, and the name of the session that asked for the ticket;
// "": he asked with other credentials.
func Split(owner string) (user, session string) {
	user, rest, _ := strings.Cut(owner, ownerEnd)
	session, _, _ = strings.Cut(rest, ownerEnd)
	return user, session
}

// Check refuses a ticket from before the last change of its user's stamp.
func Check(owner string, r fsm.Reader) error {
	user, _ := Split(owner)
	holds, err := stamp.Holds(stamp.Ticket, user, owner[strings.LastIndex(owner, ownerEnd)+1:], r)
	if err == nil && !holds {
		return errUnknown
	}
	return err
}

// Owner returns the owner of the ticket that was used, from the answer to Claim's request; ok is
// false if the ticket was refused.
func Owner(answer *protocol.Response) (owner string, ok bool) {
	if answer.Status != http.StatusOK {
		return "", false
	}
	return canon.Value(answer.Body).String()
}
