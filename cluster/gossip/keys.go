package gossip

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
)

// SetKeys replaces the gossip keys. The first one encrypts. To rotate keys, add the new one on all
// nodes, then put it first on all, then remove the old one.
//
// memberlist's RemoveKey shifts a list that others may be reading, unless the key is the last one.
// So the keys are first put in order, by moving each to the front.
func (g *Gossip) SetKeys(keys [][]byte) {
	if g.ring == nil || len(keys) == 0 {
		return
	}
	var errs []error
	for _, k := range keys {
		errs = append(errs, g.ring.AddKey(k))
	}
	order := slices.Clone(keys)
	for _, k := range g.ring.GetKeys() {
		if !slices.ContainsFunc(keys, func(w []byte) bool { return bytes.Equal(w, k) }) {
			order = append(order, k)
		}
	}
	if !slices.EqualFunc(order, g.ring.GetKeys(), bytes.Equal) {
		for _, k := range slices.Backward(order) {
			errs = append(errs, g.ring.UseKey(k))
		}
	}
	for _, k := range slices.Backward(order[len(keys):]) {
		errs = append(errs, g.ring.RemoveKey(k))
	}
	if err := errors.Join(errs...); err != nil {
		g.log.Error("cannot change the gossip keys", "error", fmt.Sprint(err))
	}
}

// Keys returns the keys in use, the one that encrypts first. Gossip must be encrypted.
func (g *Gossip) Keys() [][]byte { return g.ring.GetKeys() }
