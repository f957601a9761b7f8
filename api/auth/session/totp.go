package session

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pquerna/otp"
	"github.com/pquerna/otp/hotp"

	"quinto/fsm"
	"quinto/plugins"
	"quinto/plugins/kit/stamp"
)

const (
	// CodeTime is how long an authenticator shows one code (RFC 6238). The one before and the one
	// after it are accepted too.
	CodeTime = 30 * time.Second
	// FreeGuesses is how many wrong codes in a row begin a wait. It is CodeTime at first, and doubles
	// with each further one, up to MaxCodeWait.
	FreeGuesses = 5
	// MaxCodeWait is the longest wait after a wrong code.
	MaxCodeWait = 24 * time.Hour
	// RecoveryCodes is how many recovery codes a user gets.
	RecoveryCodes = 10

	// recoveryLetters of base 32 are 120 bits. Nobody guesses that, not even with the hash.
	recoveryLetters = 24
	// errnoCapacity is Kinto's CLIENT_REACHED_CAPACITY.
	errnoCapacity = 117
)

// The ids of a user's rows in stamp.SecondFactors.
const (
	pendingTOTP   = "pending"
	confirmedTOTP = "confirmed"
)

// totpRow is a user's authenticator, and where it is stored.
type totpRow struct {
	stamp.SecondFactor
	at   fsm.Path
	user string
}

func (f *totpRow) put() (fsm.Op, error) { return stamp.SecondFactors.Put(f.at, f.SecondFactor) }

// loadTOTP returns a row of a user, or nil if there is none. Each request with a password asks, so it
// looks at the list first, which is cheaper.
func loadTOTP(user, id string, r fsm.Reader) (*totpRow, error) {
	if !strings.HasPrefix(user, plugins.AccountPrefix) {
		return nil, nil
	}
	list := stamp.SecondFactors.Of(user)
	if l, err := r.List(list); err != nil || l.Count == 0 {
		return nil, err
	}
	stored, found, err := stamp.SecondFactors.Get(r, list.Child(id))
	if !found {
		return nil, err
	}
	return &totpRow{stored, list.Child(id), user}, nil
}

// sealer returns what encrypts the secrets of authenticators, so that a copy of the data has none.
func (s *Sessions) sealer() (cipher.AEAD, error) {
	const aes256 = 32
	key, err := hkdf.Key(sha256.New, []byte(s.secret), nil, "totp", aes256)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// tidy returns a code without what people type to make it readable.
func tidy(code string) string {
	return strings.ToUpper(strings.NewReplacer(" ", "", "-", "").Replace(code))
}

var errOtherSecret = forbidden("The server's secret has changed, so it cannot check codes of this account. Use a recovery code.")

// unseal returns the secret of an authenticator, in base 32.
func (s *Sessions) unseal(f *totpRow) (string, error) {
	sealer, err := s.sealer()
	if err != nil {
		return "", err
	}
	secret, err := sealer.Open(nil, nil, f.Secret, []byte(f.user))
	if err != nil {
		return "", errOtherSecret
	}
	return string(secret), nil
}

// matches reports whether the authenticator shows code, and notes it as used.
func (s *Sessions) matches(f *totpRow, code string, now fsm.Timestamp) (bool, error) {
	secret, err := s.unseal(f)
	if err != nil {
		return false, err
	}
	// Package totp does not say which step has matched, so the steps are tried as counters.
	present := int64(now / ms(CodeTime))
	for step := present + 1; step >= present-1 && step > f.Step; step-- {
		ok, err := hotp.ValidateCustom(tidy(code), uint64(step), secret, hotp.ValidateOpts{Digits: otp.DigitsSix})
		if err != nil && !errors.Is(err, otp.ErrValidateInputInvalidLength) {
			return false, err
		}
		if ok {
			f.Step = step
			return true, nil
		}
	}
	return false, nil
}

// use reports whether code is a one-time code or a recovery code, and changes f so that it is used up
// or counted. The error can be a 429. A recovery code never has to wait, so a thief of the password
// cannot keep the owner out by guessing.
func (s *Sessions) use(f *totpRow, code string, now fsm.Timestamp) (ok bool, err error) {
	if i := slices.Index(f.Recovery, f.hash(code)); i >= 0 {
		f.Recovery, f.Failures = slices.Delete(f.Recovery, i, i+1), 0
		return true, nil
	}
	if wait := f.wait(now); wait > 0 {
		seconds := strconv.FormatInt(int64((wait-1)/ms(time.Second))+1, 10)
		return false, &plugins.Error{Status: http.StatusTooManyRequests, Errno: errnoCapacity, Header: map[string]string{"Retry-After": seconds},
			Message: fmt.Sprintf("Too many wrong codes. Try again in %s s, or use a recovery code.", seconds)}
	}
	if ok, err = s.matches(f, code, now); ok {
		f.Failures = 0
	} else {
		f.Failures, f.Failed = f.Failures+1, now
	}
	return ok, err
}

// wait returns how long no code is looked at, in ms.
func (f *totpRow) wait(now fsm.Timestamp) fsm.Timestamp {
	const mostDoublings = 20 // beyond MaxCodeWait, and far from an overflow
	if f.Failures < FreeGuesses {
		return 0
	}
	return f.Failed + ms(min(CodeTime<<min(f.Failures-FreeGuesses, mostDoublings), MaxCodeWait)) - now
}

func (f *totpRow) hash(code string) string { return hashOf(f.user + " " + tidy(code)) }

// newRecoveryCodes replaces the recovery codes, and returns them in groups of four letters.
func (f *totpRow) newRecoveryCodes() (codes []string) {
	const group = 4
	f.Recovery = nil
	for range RecoveryCodes {
		var groups []string
		for letters := range slices.Chunk([]byte(rand.Text()[:recoveryLetters]), group) {
			groups = append(groups, string(letters))
		}
		code := strings.Join(groups, "-")
		codes, f.Recovery = append(codes, code), append(f.Recovery, f.hash(code))
	}
	return codes
}
