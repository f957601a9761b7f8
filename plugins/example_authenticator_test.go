package plugins_test

import (
	"context"
	"crypto/subtle"
	"fmt"

	"quinto/fsm"
	"quinto/plugins"
)

// Robot knows one user, robot:builder, by a key.
type Robot struct{ key string }

func (Robot) Name() string      { return "robot" }
func (Robot) Challenge() string { return "Key" }
func (Robot) Security() string  { return "" }

func (r Robot) Authenticate(_ context.Context, authorization string, _ fsm.Reader) (string, bool, error) {
	return "builder", subtle.ConstantTimeCompare([]byte(authorization), []byte("Key "+r.key)) == 1, nil
}

func ExampleAuthenticator() {
	var p plugins.Authenticator = Robot{key: "d2hhdGV2ZXI"}
	fmt.Println(p.Authenticate(context.Background(), "Key d2hhdGV2ZXI", nil))
	// Output: builder true <nil>
}
