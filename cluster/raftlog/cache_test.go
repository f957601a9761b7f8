package raftlog

import (
	"runtime"
	"testing"
	"weak"

	"github.com/hashicorp/raft"
)

func TestCacheKeepsNoResults(t *testing.T) {
	// On a leader, an entry is a field of the future that later gets the result of Apply.
	future := &struct {
		log    raft.Log
		result []byte
	}{raft.Log{Index: 1, Data: []byte("entry")}, make([]byte, 1<<20)}
	result := weak.Make(&future.result[0])
	var c cache
	c.add([]*raft.Log{&future.log})
	runtime.GC()
	if result.Value() != nil {
		t.Error("the cache keeps the result alive")
	}
	if l := new(raft.Log); !c.get(1, l) || string(l.Data) != "entry" {
		t.Errorf("the cached entry is %+v", l)
	}
}
