package session

import (
	"cmp"
	"net/http"
	"strings"

	"quinto/api/auth"
	"quinto/api/protocol"
	"quinto/fsm"
	"quinto/plugins"
	"quinto/plugins/kit/stamp"
)

// PasswordAlone is the error for a user whose password is right, but not enough. Only a request that
// opens a session may go on, because only that can bring a code.
type PasswordAlone struct {
	User   string
	Answer *protocol.Error
}

// Error implements error.
func (e *PasswordAlone) Error() string { return e.Answer.Error() }

// Unwrap returns the answer.
func (e *PasswordAlone) Unwrap() error { return e.Answer }

// needs returns a 401 that says what is missing. Its challenge is that of RFC 9470: for Basic, a
// browser would ask for the password again.
func needs(what, message string) *protocol.Error {
	return &protocol.Error{Status: http.StatusUnauthorized, Errno: protocol.ErrnoInvalidAuth, Message: message, FromView: true,
		Details: []byte(`{"needs":"` + what + `"}`),
		Header:  []protocol.HeaderField{protocol.Field("WWW-Authenticate", `Bearer error="insufficient_user_authentication"`)}}
}

var (
	errNeedsCode   = needs("code", "This account needs a one-time code too: send it as data.code with POST /sessions, and use that session.")
	errWrongCode   = needs("code", "This code is wrong, or was used already.")
	errNeedsFactor = needs("second-factor", "Administrators need a passkey or a one-time code here (quinto.admin_second_factor). "+askForLink)
	errWeakPasskey = needs("second-factor", "This passkey was added with the password alone, so it does not count for an administrator. "+askForLink)
)

const askForLink = "To set one up, open the link that quinto admin --account NAME prints on the server."

// CheckFactor returns a *PasswordAlone unless the user's own credentials are enough without a second
// factor. Other errors come from r.
func (s *Sessions) CheckFactor(user string, r fsm.Reader) error {
	if f, err := loadTOTP(user, confirmedTOTP, r); err != nil {
		return err
	} else if f != nil {
		return &PasswordAlone{user, errNeedsCode}
	}
	if must, err := s.mustBeStrong(user, r); !must {
		return err
	}
	return &PasswordAlone{user, errNeedsFactor}
}

// mustBeStrong reports whether a user is an administrator who needs a second factor. Without one, such
// a user is nobody. So no check of a right has to ask how the sender has signed in, and a thief of the
// password cannot enrol a factor of his own.
func (s *Sessions) mustBeStrong(user string, r fsm.Reader) (bool, error) {
	if len(s.long.Guarded) == 0 || user == "" || user == plugins.LocalAdministrator {
		return false, nil
	}
	who := auth.NewIdentity(user, r)
	return who.IsAny(s.long.Guarded), who.Err()
}

// IsSignIn reports whether a request opens a session.
func IsSignIn(method, path string) bool { return method == http.MethodPost && path == Path }

// SignIn implements plugins.RouteRequest.SignIn.
func (s *Sessions) SignIn(r plugins.RouteRequest, user, via, code string, sudo bool) (*plugins.RoutePlan, error) {
	if current, err := s.Stamp(stamp.Session, user, r.View); current == "" {
		return nil, cmp.Or(err, forbidden("This user is locked out, or no longer exists."))
	}
	if r.UserID = user; via == user {
		via = ""
	}
	return s.signIn(&r, &openRequest{Code: code, Sudo: sudo, via: via})
}

// signIn opens a session for a sender with the user's own credentials, and perhaps a code.
func (s *Sessions) signIn(r *plugins.RouteRequest, w *openRequest) (*plugins.RoutePlan, error) {
	if w.Code == "" {
		if err := s.CheckFactor(r.UserID, r.View); err != nil {
			return nil, err
		}
		return s.begin(r, r.UserID, w)
	}
	f, err := loadTOTP(r.UserID, confirmedTOTP, r.View)
	if err != nil {
		return nil, err
	}
	if f == nil {
		return nil, invalid("data.code", "This account has no one-time codes")
	}
	left := len(f.Recovery)
	if w.strong, err = s.use(f, w.Code, r.Now); err != nil {
		return nil, err
	}
	op, err := f.put()
	if err != nil {
		return nil, err
	}
	if w.strong {
		plan, err := s.begin(r, r.UserID, w, op)
		if err == nil && len(f.Recovery) < left {
			plan.Audit.Detail, plan.Audit.Routine = strings.TrimSpace(plan.Audit.Detail+" with a recovery code"), false
		}
		return plan, err
	}
	// A guess is counted in the log before it is answered, so no node and no failover gives more.
	challenge := errWrongCode.Header[0]
	return &plugins.RoutePlan{Ops: []fsm.Op{op}, Response: plugins.RouteResponse{Status: errWrongCode.Status,
		Header: map[string]string{challenge.Name: challenge.Value}, Body: errWrongCode.Body()}}, nil
}

// sudo reports whether a session stands for the user's own credentials now.
func (s *row) sudo(now fsm.Timestamp) bool { return s.Sudo && now < s.Created+ms(FreshTime) }
