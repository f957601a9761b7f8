package importexport

import (
	"encoding/json"
	"fmt"

	"quinto/fsm/canon"
)

// Redacted is the data of an item after plugins have removed secrets. Item is the index in the
// batch.
type Redacted struct {
	Item int             `json:"item"`
	Data json.RawMessage `json:"data"`
}

// Redact removes secrets from the data of items, and returns the changed ones. redactors
// returns the functions for a kind of object, as in plugins.Redacting, by its plural name. Data
// that cannot be stored are not changed: Plan refuses them.
func Redact(items []Item, lim canon.Limits, redactors func(plural string) []func(data []byte) []byte) (changed []Redacted) {
	for n := range items {
		i := &items[n]
		if i.List || i.Deleted {
			continue
		}
		all := redactors(i.Path.List().ID())
		if len(all) == 0 {
			continue
		}
		data, err := i.canonical(lim)
		if err != nil {
			continue
		}
		was := len(data)
		for _, f := range all {
			data = f(data)
		}
		if len(data) != was {
			i.Data = json.RawMessage(data)
			changed = append(changed, Redacted{n, i.Data})
		}
	}
	return changed
}

// redact takes over the data that the node has redacted, so that the final comparison uses
// them.
func (r *run) redact(all []Redacted) error {
	for _, one := range all {
		if one.Item < 0 || one.Item >= len(r.batch) {
			return errOtherItems
		}
		r.batch[one.Item].Data = one.Data
	}
	r.redacted += len(all)
	return nil
}

// noteRedacted adds to the report that secrets are missing.
func (r *run) noteRedacted() {
	if r.redacted > 0 {
		r.report.LeftOut = append(r.report.LeftOut, fmt.Sprintf("secrets in the data of %d objects, such as those of webhooks: enter them again, because nobody may read them here", r.redacted))
	}
}
