package openid

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"regexp"
	"strconv"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// A login in progress is a replicated row /openid/<provider>/states/<state>. So it can be
// completed on any node, after any failover, but only once, because the transaction that
// completes the login deletes the row. The row causes no event: hooks, history and webhooks do
// not see it. Clients cannot read it, and a flush deletes it.

const (
	// maxStates limits the logins in progress for a provider, because anybody can start one.
	// Above it, the oldest are forgotten.
	maxStates = 20_000
	// maxDrop limits how many old states one login deletes.
	maxDrop = 20
)

var stateForm = regexp.MustCompile(`^(?:[0-9a-f]{2}){1,` + strconv.Itoa(maxStateBytes) + `}$`)

// pending is what is stored about a login.
type pending struct {
	callback    string
	redirectURI string // where the login has to end
	nonce       string // must be in the ID token; empty: any
	verifier    string // of PKCE (RFC 7636); empty: none
	until       fsm.Timestamp
}

// challenge returns the parameters of PKCE for the provider, which tie its code to this login.
func (p *pending) challenge() (challenge, method string) {
	if p.verifier == "" {
		return "", ""
	}
	sum := sha256.Sum256([]byte(p.verifier))
	return base64.RawURLEncoding.EncodeToString(sum[:]), "S256"
}

func (p *pending) encode() []byte {
	b := canon.AppendString([]byte(`{"callback":`), p.callback)
	b = canon.AppendString(append(b, `,"nonce":`...), p.nonce)
	b = canon.AppendString(append(b, `,"redirect_uri":`...), p.redirectURI)
	b = canon.AppendString(append(b, `,"verifier":`...), p.verifier)
	return append(strconv.AppendInt(append(b, `,"until":`...), int64(p.until), 10), '}')
}

func decodePending(data canon.Value) (p pending) {
	text := func(name string) string {
		v, _ := data.Get(name)
		s, _ := v.String()
		return s
	}
	until, _ := data.Get("until")
	n, _ := until.Int()
	return pending{text("callback"), text("redirect_uri"), text("nonce"), text("verifier"), fsm.Timestamp(n)}
}

// states returns the list of a provider's states.
func states(provider string) fsm.Path { return fsm.Path("/openid").Child(provider).Child("states") }

// begin makes a state, and the operations that store it and delete old ones.
func begin(r fsm.Reader, now fsm.Timestamp, p *provider, asked pending, nonce bool) (state string, kept pending, ops []fsm.Op, err error) {
	kept = asked
	kept.until = now + fsm.Timestamp(p.stateSeconds*1000)
	state = random(p.stateBytes)
	if !p.asKinto {
		kept.verifier = random(32)
	}
	if nonce {
		kept.nonce = random(16)
	}
	list := states(p.name)
	info, err := r.List(list)
	if err != nil {
		return "", kept, nil, err
	}
	surplus := info.Count + 1 - maxStates
	var old []string
	err = r.Scan(list, fsm.ScanOptions{}, func(o *fsm.Object) bool {
		if int64(len(old)) >= surplus && decodePending(o.Data).until > now || len(old) == maxDrop {
			return false
		}
		old = append(old, o.Path.ID())
		return true
	})
	if len(old) > 0 {
		ops = append(ops, fsm.Op{Type: fsm.OpDropSystemRows, Path: list, Members: old})
	}
	return state, kept, append(ops, fsm.Op{Type: fsm.OpPutSystemRow, Path: list.Child(state), Data: kept.encode()}), err
}

// resume returns the login of a state. It refuses a state that is unknown, used or too old.
func resume(r fsm.Reader, now fsm.Timestamp, provider, state string) (fsm.Path, pending, error) {
	if !stateForm.MatchString(state) {
		return "", pending{}, invalidState()
	}
	path := states(provider).Child(state)
	o, err := r.Get(path)
	if err != nil {
		return "", pending{}, err
	}
	kept := decodePending(o.Data)
	if !o.Exists() || kept.until <= now {
		return "", pending{}, invalidState()
	}
	return path, kept, nil
}

func invalidState() error {
	return &plugins.Error{Fields: []plugins.FieldError{{Location: "body", Name: "state", Description: "Invalid state", Errno: errnoInvalidAuthToken}}}
}

func random(bytes int) string {
	b := make([]byte, bytes)
	rand.Read(b) // never fails: crypto/rand would end the program
	return hex.EncodeToString(b)
}
