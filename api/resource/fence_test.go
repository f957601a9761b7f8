package resource_test

import (
	"slices"
	"testing"
	"time"

	"quinto/api/admission"
	"quinto/api/internal/apitest"
	"quinto/api/protocol"
	"quinto/api/resource"
	"quinto/fsm"
	"quinto/plugins/kit/fairqueue"
)

// followerOf returns a node with the state of n, and its service.
func followerOf(t *testing.T, n *apitest.Node) (*apitest.Node, *resource.Service) {
	follower := &apitest.Node{Machine: n.Machine, Clock: n.Clock, Leads: func() bool { return false }}
	return follower, apitest.NewService(t, follower, nil)
}

// A PATCH got 404 from a new leader. When the old one led again, 16 s later, TCP delivered the first
// attempt to it. By then the record existed, and was changed.
func TestARefusedWriteIsNotDoneWhenItsLostAttemptsArrive(t *testing.T) {
	for name, c := range map[string]struct {
		lost    int
		elected bool
		empty   bool // the follower has not heard of any term yet
	}{"in a later term": {1, true, false}, "in the same term": {1, false, false}, "a lost retry": {2, false, false},
		"a lost retry in a later term": {2, true, false}, "through a new node": {1, true, true}} {
		t.Run(name, func(t *testing.T) {
			leader, n := apitest.New(t, nil)
			leader.WithRecords(0)
			follower, s := followerOf(t, n)
			next := leader.Service
			if c.elected {
				next = apitest.NewService(t, n, nil)
			}
			var lost [][]byte
			follower.NoTerm = c.empty
			follower.OnForward = func(request []byte) ([]byte, error) {
				if len(lost) == c.lost {
					return next.Serve(t.Context(), request), nil
				}
				if lost = append(lost, slices.Clone(request)); c.elected && len(lost) == c.lost {
					n.Elections, follower.Elections, follower.NoTerm = 1, 1, false
				}
				return nil, fsm.ErrUnknownOutcome
			}
			if r := s.Do(t.Context(), apitest.Request("alice", "PATCH "+records+"/r", `{"data":{"late":true}}`)); r.Status != 404 {
				t.Fatalf("%d %s", r.Status, r.Body)
			}
			leader.Want(201, "", "alice", "PUT "+records+"/r", "{}")
			before := n.Machine.Revision()
			for _, request := range lost {
				leader.Service.Serve(t.Context(), request)
			}
			if n.Machine.Revision() != before {
				t.Errorf("it was done: %s", leader.Want(200, "", "alice", "GET "+records+"/r", "").Body)
			}
		})
	}
}

func TestAWriteThatWaitsForAnElectionIsDone(t *testing.T) {
	leader, n := apitest.New(t, nil)
	leader.WithRecords(0)
	follower, s := followerOf(t, n)
	follower.OnForward = func(request []byte) ([]byte, error) {
		n.Elections, follower.Elections = 1, 1
		return leader.Service.Serve(t.Context(), request), nil
	}
	before := n.Machine.Revision()
	if r := s.Do(t.Context(), apitest.Request("alice", "POST "+records, "{}")); r.Status != 201 || n.Machine.Revision() != before+1 {
		t.Errorf("%d %s, with %d effects", r.Status, r.Body, n.Machine.Revision()-before)
	}
}

// The attempt arrives in time, but its term ends and another begins while it is decided.
func TestAnAttemptCannotWriteAfterItsTerm(t *testing.T) {
	for _, retries := range []uint32{0, 1} { // a retry is decided while nobody else writes
		leader, n := apitest.New(t, nil)
		leader.WithRecords(0)
		r := apitest.Request("alice", "PUT "+records+"/r", "{}")
		r.Term, r.Retries = n.Term(), retries
		n.Leads = func() bool { n.Elections = 1; return true }
		before := n.Machine.Revision()
		resp, err := protocol.DecodeResponse(leader.Service.Serve(t.Context(), protocol.EncodeRequest(r)))
		if err != nil || resp.Outcome != protocol.NotLeader || n.Machine.Revision() != before {
			t.Errorf("after %d retries: %+v, %v", retries, resp, err)
		}
	}
}

func TestAnAttemptCannotWriteIfItsTermEndsOnTheWayToTheLog(t *testing.T) {
	leader, n := apitest.New(t, nil)
	leader.WithRecords(0)
	r := apitest.Request("alice", "PUT "+records+"/r", "{}")
	r.Term = n.Term()
	n.BeforePropose = func() { n.Elections = 2 }
	before := n.Machine.Revision()
	resp, err := protocol.DecodeResponse(leader.Service.Serve(t.Context(), protocol.EncodeRequest(r)))
	if err != nil || resp.Outcome != protocol.NotLeader || n.Machine.Revision() != before {
		t.Errorf("%+v, %v", resp, err)
	}
}

// Otherwise it could be refused while its first attempt is still on its way through the log.
func TestARetryWaitsForTheLogAlsoIfOneOfItsLocksHasEnded(t *testing.T) {
	c, n := apitest.New(t, nil)
	c.WithRecords(0)
	if !c.Service.ReadsUntracked("DELETE", "/sessions") {
		t.Fatal("the batch would not need its locks")
	}
	held, _ := c.Service.Locks().Hold(t.Context(), fairqueue.Client{}, []string{"/sessions"})
	held.Keep()
	defer time.AfterFunc(5*admission.LockTime, held.Free).Stop()
	r := apitest.Request("alice", "POST /batch", `{"requests":[{"method":"PATCH","path":"`+records+`/r","body":{"data":{}}},{"method":"DELETE","path":"/sessions"}]}`)
	r.Retries = 1
	c.Service.Serve(t.Context(), protocol.EncodeRequest(r))
	if n.Exclusive == 0 {
		t.Error("it was answered without waiting")
	}
}
