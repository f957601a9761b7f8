package openid

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"regexp"
	"strconv"

	"quinto/fsm"
	"quinto/plugins"
)

// states has a row for each login in progress, in a list for each provider. So a login can be completed
// on any node, after any failover, but only once, because the transaction that completes it deletes
// the row.
var states = plugins.NewTable[pending](plugins.TableOptions{Path: "/openid/*/states", Cache: true})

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
	Callback    string        `json:"callback"`
	Nonce       string        `json:"nonce"`        // must be in the ID token; empty: any
	RedirectURI string        `json:"redirect_uri"` // where the login has to end
	Verifier    string        `json:"verifier"`     // of PKCE (RFC 7636); empty: none
	Until       fsm.Timestamp `json:"until"`
	// Challenge is that of the page, in a sign-in that ends with a session.
	Challenge string `json:"challenge,omitempty"`
	// User and Name are what the provider has said then, and Proved is when. The id of such a row is the
	// digest of the code for the page.
	User   string        `json:"user,omitempty"`
	Name   string        `json:"name,omitempty"`
	Proved fsm.Timestamp `json:"proved,omitempty"`
}

// challenge returns the parameters of PKCE for the provider, which tie its code to this login.
func (p *pending) challenge() (challenge, method string) {
	if p.Verifier == "" {
		return "", ""
	}
	sum := sha256.Sum256([]byte(p.Verifier))
	return base64.RawURLEncoding.EncodeToString(sum[:]), "S256"
}

// begin makes a state, and the operations that store it and delete old ones.
func begin(r fsm.Reader, now fsm.Timestamp, p *provider, asked pending, nonce bool) (state string, kept pending, ops []fsm.Op, err error) {
	kept = asked
	kept.Until = now + fsm.Timestamp(p.stateSeconds*1000)
	state = random(p.stateBytes)
	if !p.asKinto {
		kept.Verifier = random(32)
	}
	if nonce {
		kept.Nonce = random(16)
	}
	list := states.List(p.name)
	info, err := r.List(list)
	if err != nil {
		return "", kept, nil, err
	}
	surplus := info.Count + 1 - maxStates
	var old []string
	err = states.Scan(r, list, func(at fsm.Path, login pending) bool {
		if int64(len(old)) >= surplus && login.Until > now || len(old) == maxDrop {
			return false
		}
		old = append(old, at.ID())
		return true
	})
	if len(old) > 0 {
		ops = append(ops, states.DeleteIn(list, old...))
	}
	op, failed := states.Put(list.Child(state), kept)
	return state, kept, append(ops, op), errors.Join(err, failed)
}

// resume returns the login of a state. It refuses a state that is unknown, used or too old.
func resume(r fsm.Reader, now fsm.Timestamp, provider, state string) (fsm.Path, pending, error) {
	if !stateForm.MatchString(state) {
		return "", pending{}, invalidState()
	}
	path := states.List(provider).Child(state)
	kept, found, err := states.Get(r, path)
	if err != nil {
		return "", pending{}, err
	}
	if !found || kept.Until <= now || kept.User != "" {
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
