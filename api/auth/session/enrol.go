package session

import (
	"bytes"
	"cmp"
	"context"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"image/png"
	"net/http"
	"strings"
	"time"

	"github.com/pquerna/otp"
	"github.com/pquerna/otp/totp"

	"quinto/fsm"
	"quinto/plugins"
	"quinto/plugins/kit/stamp"
)

const (
	// TOTPPath is the sender's authenticator for one-time codes, below the version prefix.
	TOTPPath = "/totp"
	// EnrolTime is how long a new authenticator can be confirmed.
	EnrolTime = 30 * time.Minute

	qrPixels = 256
)

var (
	errNoTOTP    = &plugins.Error{Status: http.StatusNotFound, Message: "You have no one-time codes."}
	errHasTOTP   = &plugins.Error{Status: http.StatusConflict, Message: "You have one-time codes already. Remove them first."}
	errNeedsSudo = forbidden("A session cannot do this: send the password itself, or a sudo session.")
)

// totpRoutes returns the endpoints below TOTPPath.
func (s *Sessions) totpRoutes() []plugins.Route {
	return []plugins.Route{
		{Method: http.MethodGet, Path: TOTPPath, Name: "totp", Handle: s.showTOTP, OpenAPI: openAPI},
		{Method: http.MethodPost, Path: TOTPPath, Name: "totp", Plan: s.enrol, OpenAPI: openAPI},
		{Method: http.MethodDelete, Path: TOTPPath, Name: "totp", Plan: s.removeTOTP, OpenAPI: openAPI},
		{Method: http.MethodPost, Path: TOTPPath + "/confirm", Name: "totp-confirm", Plan: s.confirm, OpenAPI: openAPI},
		{Method: http.MethodPost, Path: TOTPPath + "/recovery-codes", Name: "recovery-codes", Plan: s.renewRecovery, OpenAPI: openAPI},
	}
}

// totpShown is an authenticator as its user sees it.
type totpShown struct {
	Enabled bool     `json:"enabled"`
	Left    int      `json:"recovery_codes_left"`
	Codes   []string `json:"recovery_codes,omitempty"`
}

func (s *Sessions) showTOTP(_ context.Context, r *plugins.RouteRequest) *plugins.RouteResponse {
	if r.UserID == "" {
		return &plugins.RouteResponse{Err: plugins.ErrDenied}
	}
	var shown totpShown
	f, err := loadTOTP(r.UserID, confirmedTOTP, r.View)
	if f != nil {
		shown = totpShown{Enabled: true, Left: len(f.Recovery)}
	}
	out := plugins.Data(http.StatusOK, shown)
	out.Err = errors.Join(err, out.Err)
	return &out
}

// ownTOTP returns the sender's authenticator, or nil, for a request that changes it. A stolen session
// must not be able to lock the owner out, or to take the second factor away.
func ownTOTP(r *plugins.RouteRequest) (*totpRow, error) {
	switch {
	case r.UserID == "":
		return nil, plugins.ErrDenied
	case !strings.HasPrefix(r.UserID, plugins.AccountPrefix):
		return nil, forbidden("Only users with an account can have one-time codes.")
	case r.BySession:
		return nil, errNeedsSudo
	}
	if _, err := readData[struct{}](r.Body, "{}"); err != nil {
		return nil, err
	}
	return loadTOTP(r.UserID, confirmedTOTP, r.View)
}

// enrol draws a secret, which does nothing until it is confirmed.
func (s *Sessions) enrol(_ context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	switch old, err := ownTOTP(r); {
	case err != nil:
		return nil, err
	case old != nil:
		return nil, errHasTOTP
	case s.secret == "":
		return nil, forbidden("One-time codes need the setting userid_hmac_secret.")
	}
	_, name, _ := strings.Cut(r.UserID, ":")
	key, err := totp.Generate(totp.GenerateOpts{Issuer: issuerOf(s.issuer), AccountName: name})
	sealer, failed := s.sealer()
	if err = errors.Join(err, failed); err != nil {
		return nil, err
	}
	f := stamp.SecondFactor{Secret: sealer.Seal(nil, nil, []byte(key.Secret()), []byte(r.UserID)), Created: r.Now}
	if f.Stamp, err = stamp.Of(stamp.PendingTOTP, r.UserID, r.View); err != nil {
		return nil, err
	}
	op, err := stamp.SecondFactors.Put(stamp.SecondFactors.Of(r.UserID).Child(pendingTOTP), f)
	image, unmade := qrCode(key)
	if err = errors.Join(err, unmade); err != nil {
		return nil, err
	}
	until := r.Now + ms(EnrolTime)
	return withSecret("totp.begin", http.StatusCreated, map[string]any{"until": until},
		map[string]any{"until": until, "secret": key.Secret(), "uri": key.URL(), "qr_code": image}, op)
}

// issuerOf returns the name of a project for authenticators. A colon would end it in the label of the
// URI, and the library does not escape the other characters in the query.
func issuerOf(project string) string {
	words := strings.FieldsFunc(project, func(r rune) bool { return strings.ContainsRune(" :&+=", r) })
	return cmp.Or(strings.Join(words, " "), "quinto")
}

// qrCode returns a data URL with the picture that authenticators scan.
func qrCode(key *otp.Key) (string, error) {
	image, err := key.Image(qrPixels, qrPixels)
	if err != nil {
		return "", err
	}
	var b bytes.Buffer
	err = png.Encode(&b, image)
	return "data:image/png;base64," + base64.StdEncoding.EncodeToString(b.Bytes()), err
}

// withSecret returns a plan whose answer has a secret. Only stored goes into the log.
func withSecret(action string, status int, stored, secret any, ops ...fsm.Op) (*plugins.RoutePlan, error) {
	plain, whole := plugins.Data(status, stored), plugins.Data(status, secret)
	return &plugins.RoutePlan{Ops: ops, Response: plain, Unstored: &whole, Audit: plugins.Audit{Action: action}}, whole.Err
}

// confirm makes the pending authenticator the user's second factor. A session may do that: only
// somebody with the password has seen the secret.
func (s *Sessions) confirm(_ context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	f, err := s.proven(r)
	if err != nil {
		return nil, err
	}
	ops, err := s.endAllButThis(r)
	if err != nil {
		return nil, err
	}
	ops = append(ops, stamp.SecondFactors.DeleteIn(f.at.List(), pendingTOTP))
	f.at, f.Stamp = f.at.List().Child(confirmedTOTP), ""
	notice, err := s.announceTOTP(r)
	if err != nil {
		return nil, err
	}
	return withRecoveryCodes("totp.create", f, append(ops, notice...)...)
}

// endAllButThis gives the sender a new stamp, because a thief of the password may have left a key,
// a passkey or an invitation. The session that has sent the first code goes on.
func (s *Sessions) endAllButThis(r *plugins.RouteRequest) ([]fsm.Op, error) {
	ops, err := stamp.End(r.UserID, false, r.Now, r.View)
	by, failed := find(r.Header["authorization"], r.View)
	if err = errors.Join(err, failed); err != nil || by == nil {
		return ops, err
	}
	after := fsm.NewOverlay(r.View, r.Now)
	if _, err := after.Stage(ops[0]); err != nil {
		return nil, err
	}
	by.Strong = true
	by.Stamp, err = s.Stamp(by.kind(), r.UserID, after)
	op, failed := tokens.Put(by.at, by)
	return append(ops, op), errors.Join(err, failed)
}

// announceTOTP tells the user that one-time codes were turned on or off.
func (s *Sessions) announceTOTP(r *plugins.RouteRequest) ([]fsm.Op, error) {
	if s.Announcer == nil {
		return nil, nil
	}
	return s.Announcer.ChangedCodes(r)
}

// proven returns the sender's pending authenticator, if the request has its secret and a code. With
// the secret, these guesses need no limit.
func (s *Sessions) proven(r *plugins.RouteRequest) (*totpRow, error) {
	if r.UserID == "" {
		return nil, plugins.ErrDenied
	}
	sent, err := readData[struct{ Secret, Code string }](r.Body, `{"secret": "...", "code": "123456"}`)
	if err != nil {
		return nil, err
	}
	f, err := loadTOTP(r.UserID, pendingTOTP, r.View)
	now, failed := stamp.Of(stamp.PendingTOTP, r.UserID, r.View)
	if err = errors.Join(err, failed); err != nil {
		return nil, err
	}
	if f == nil || f.Stamp != now || r.Now >= f.Created+ms(EnrolTime) {
		return nil, &plugins.Error{Status: http.StatusNotFound, Message: "There is nothing to confirm, or it is too old. Begin again."}
	}
	secret, err := s.unseal(f)
	if err != nil {
		return nil, err
	}
	if subtle.ConstantTimeCompare([]byte(secret), []byte(sent.Secret)) != 1 {
		return nil, invalid("data.secret", "Not the secret of the last POST /totp")
	}
	ok, err := s.matches(f, sent.Code, r.Now)
	if err == nil && !ok {
		err = invalid("data.code", "Not the code that the authenticator shows now")
	}
	return f, err
}

// withRecoveryCodes returns the plan that stores f with new recovery codes, after ops.
func withRecoveryCodes(action string, f *totpRow, ops ...fsm.Op) (*plugins.RoutePlan, error) {
	codes := f.newRecoveryCodes()
	op, err := f.put()
	if err != nil {
		return nil, err
	}
	return withSecret(action, http.StatusOK, totpShown{true, len(codes), nil}, totpShown{true, len(codes), codes}, append(ops, op)...)
}

func (s *Sessions) renewRecovery(_ context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	f, err := ownTOTP(r)
	if f == nil || err != nil {
		return nil, cmp.Or[error](err, errNoTOTP)
	}
	return withRecoveryCodes("recovery-codes.create", f)
}

func (s *Sessions) removeTOTP(_ context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	if f, err := ownTOTP(r); f == nil || err != nil {
		return nil, cmp.Or[error](err, errNoTOTP)
	}
	ops, err := stamp.DropSecondFactor(r.UserID, r.View)
	notice, unsent := s.announceTOTP(r)
	out := plugins.Data(http.StatusOK, totpShown{})
	return &plugins.RoutePlan{Ops: append(ops, notice...), Response: out, Audit: plugins.Audit{Action: "totp.delete"}}, errors.Join(err, unsent)
}
