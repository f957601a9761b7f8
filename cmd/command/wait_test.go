package command

import (
	"fmt"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"quinto/api"
	"quinto/fsm"
)

func TestWaitNamesWhatIsMissing(t *testing.T) {
	for want, b := range map[string]fsm.Member{
		"<nil>":               {Name: "b", Ready: true, Revision: 7, Suffrage: "voter"},
		"b is not a member":   {Name: "c", Ready: true, Revision: 7, Suffrage: "voter"},
		"b is not ready":      {Name: "b", Revision: 7, Suffrage: "voter"},
		"b has not caught up": {Name: "b", Ready: true, Revision: 6, Suffrage: "voter"},
		"b has no vote":       {Name: "b", Ready: true, Revision: 7, Suffrage: "nonvoter"},
	} {
		w := awaited{name: "b", revision: 7}
		if got := w.check(&api.ClusterStatus{Leader: "a", Revision: 9, Members: []fsm.Member{{Name: "a"}, b}}); fmt.Sprint(got) != want {
			t.Errorf("%v, want %s", got, want)
		}
	}
}

func TestWaitIsForAReplicaOnlyByItsName(t *testing.T) {
	s := &api.ClusterStatus{Leader: "a", Members: []fsm.Member{{Name: "up", Ready: true, Replica: true}, {Name: "down", Replica: true}}}
	for _, name := range []string{"", "up", "down"} {
		if err := (&awaited{name: name}).check(s); (err != nil) != (name == "down") {
			t.Errorf("%q: %v", name, err)
		}
	}
}

func TestServiceManagersLearnOfStartAndStop(t *testing.T) {
	socket, err := net.ListenPacket("unixgram", fmt.Sprint("@quinto-test-", os.Getpid()))
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	t.Setenv("NOTIFY_SOCKET", socket.LocalAddr().String())
	s := newSite(t).start().do("ready", "health").do("VERSION", "cluster", "wait")
	s.end(t)
	for _, want := range []string{stateReady, stateStopping} {
		got := make([]byte, 100)
		_ = socket.SetReadDeadline(time.Now().Add(time.Minute))
		if n, _, err := socket.ReadFrom(got); string(got[:n]) != want {
			t.Errorf("%q, %v; want %q", got[:n], err, want)
		}
	}
	bad(t, ExitFailure, "no process serves", "health", "--data", s.data)
	bad(t, ExitFailure, "gave up waiting", "cluster", "wait", "-q", "--timeout", "10ms", "--data", s.data)
}

// In a container, and on the page "Production", only the environment names the node.
func TestWaitFindsANodeThatStartsLater(t *testing.T) {
	s := newSite(t)
	t.Setenv("QUINTO_DATA_DIR", s.data)
	var out, errs output
	code := make(chan int, 1)
	go func() { code <- Main(t.Context(), []string{"cluster", "wait", "--timeout", "1m"}, &out, &errs) }()
	for len(code) == 0 && !strings.Contains(errs.String(), "waiting") {
		time.Sleep(10 * time.Millisecond)
	}
	defer s.start().end(t)
	if <-code != ExitOK {
		t.Error(errs.String())
	}
}
