package accounts

import (
	"context"
	"regexp"
	"strings"

	"golang.org/x/crypto/bcrypt"

	"quinto/fsm"
	"quinto/plugins"
	"quinto/plugins/kit/fairqueue"
)

const (
	// hashCost is the cost of Kinto's hashes (bcrypt.gensalt): about a quarter of a second.
	hashCost = 12
	// maxPasswordBytes is how much of a password bcrypt uses.
	maxPasswordBytes = 72
	// passwordsLimit names the limit in the answer to a request that ran out of time before its
	// password could be hashed or verified.
	passwordsLimit = "passwords"
)

// newCost is the cost of new hashes.
var newCost = hashCost

// HashQuickly makes new hashes worthless, and 256 times faster. It is for the TestMain of packages whose
// tests set many passwords. No setting leads here.
func HashQuickly() { newCost = bcrypt.MinCost }

// absentHash is verified when an account does not exist, so that the answer takes as long as for
// an existing one. It is the hash of random bytes that nobody kept.
const absentHash = "$2b$12$uF4xQ3a0m8yHkT1dPzVrNeBq7cWj5LsXoG2iYb6tKhR9vUeCwMfDa"

// hashForm matches the hashes of bcrypt.
var hashForm = regexp.MustCompile(`^\$2[a-z]?\$\d\d\$[./A-Za-z0-9]{53}$`)

// processors limits hashing to half of the processors, at least one. The user who has had the
// least time goes first, so a client that guesses passwords waits behind the others.
var processors = fairqueue.New(max(1, fairqueue.Processors()/2))

// welcome is one more slot, for users who logged in recently with the same password. Guesses
// count against the guessed name, because all clients may have the same address, such as a
// proxy's. Without this slot, an attacker could lock out the owner of a name.
var welcome = fairqueue.New(1)

// inTurn calls f, which hashes a password of user, when it is the user's turn. met says that the
// user logged in with this password recently. An error means that the request ran out of time
// first.
func inTurn(ctx context.Context, user string, met bool, f func()) error {
	who, queue := fairqueue.By(plugins.Client(ctx), user), processors
	if met {
		if turn := processors.Try(who); turn != nil {
			defer turn.Leave()
			f()
			return nil
		}
		queue = welcome
	}
	turn, err := queue.Enter(ctx, who)
	if err != nil {
		return &fsm.Overload{Limit: passwordsLimit}
	}
	defer turn.Leave()
	f()
	return nil
}

// hashPassword returns a hash like Kinto's, including the version in its prefix, which stands
// for the same algorithm. The only possible error is about the length.
func hashPassword(password string) (string, error) {
	hash, err := bcrypt.GenerateFromPassword([]byte(password), newCost)
	if err != nil {
		return "", err
	}
	return strings.Replace(string(hash), "$2a$", "$2b$", 1), nil
}

// matches reports whether hash belongs to password. Like bcrypt, it only looks at the first 72
// bytes.
func matches(hash, password string) bool {
	return bcrypt.CompareHashAndPassword([]byte(hash), []byte(password)) == nil
}
