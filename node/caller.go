package node

import (
	"fmt"
	"os"
	"os/user"
	"strconv"
)

// caller is the process that runs a command.
type caller struct{ uid, pid int }

// unknownCaller is the caller on systems that do not tell who is at the other end of a socket.
var unknownCaller = caller{uid: -1}

func thisProcess() caller { return caller{os.Getuid(), os.Getpid()} }

// String returns a text like "uid=1000(ann) pid=4711".
func (c caller) String() string {
	if c.uid < 0 {
		return "local"
	}
	name := ""
	if u, err := user.LookupId(strconv.Itoa(c.uid)); err == nil {
		name = "(" + u.Username + ")"
	}
	return fmt.Sprintf("uid=%d%s pid=%d", c.uid, name, c.pid)
}
