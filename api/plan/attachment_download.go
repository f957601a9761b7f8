package plan

import (
	"cmp"
	"net/http"

	"quinto/api/attach/links"
	"quinto/api/auth"
	"quinto/api/protocol"
)

// File returns the file at a location, if the sender of r may download it. With open, everybody may.
// The error is like that of Decide.
func (p *Plan) File(r *protocol.Request, location string, open bool) (*links.Row, error) {
	row, err := links.At(p.view, location)
	var state links.State
	if row != nil {
		state, err = row.State(p.view)
	}
	erased := false
	if row != nil && err == nil && state != links.Attached {
		erased, err = row.Erased(p.view)
	}
	if err != nil || row == nil || p.rules == nil {
		return nil, cmp.Or[error](err, protocol.NoRoute())
	}
	stays := !erased && (state != links.Abandoned || p.rules.KeepsOld(row.Record))
	if !stays {
		stays, err = p.rules.CopiesIn(p.view).Hold(row)
	}
	switch {
	case err != nil:
		return nil, err
	case !stays:
		return nil, protocol.NoRoute()
	case open:
		return row, nil
	}
	p.trail.object = string(row.Record) + "/attachment" // the location can be a secret
	if may, err := p.readsCopy(r, row); may || err != nil {
		return row, err
	}
	meant := *r // an API key needs a grant for the record
	meant.Method, meant.Path = http.MethodGet, string(row.Record)
	who, err := p.Identify(&meant)
	if err != nil {
		return nil, err
	}
	may, err := p.mayDownload(who, row, state)
	if err != nil {
		return nil, err
	}
	if !may {
		return nil, p.Deny(who)
	}
	return row, nil
}

// mayDownload decides by the record's permissions. An old file is only for those who read the whole
// collection, and after its end for administrators: a stranger may have taken the id since.
func (p *Plan) mayDownload(who *auth.Identity, row *links.Row, state links.State) (bool, error) {
	if state == links.Attached {
		return p.May(who, "read", row.Record)
	}
	list, ok := p.table.Route(string(row.Record.List()))
	if same, err := row.SameCollection(p.view); !same || !ok {
		p.trail.byRight = p.isAdmin(who)
		return p.trail.byRight, err
	}
	some, err := p.ReadsList(who, list)
	return some == nil, err
}

// readsCopy reports whether the sender of r reads all of a collection in which a copy names the file.
func (p *Plan) readsCopy(r *protocol.Request, row *links.Row) (bool, error) {
	for _, collection := range p.rules.Copies(row.Record.Parent()) {
		meant := *r
		meant.Method, meant.Path = http.MethodGet, string(collection.Child("records"))
		list, ok := p.table.Route(meant.Path)
		if !ok || collection == row.Record.Parent() {
			continue
		}
		who, err := p.Identify(&meant)
		if err != nil { // an API key may still have a grant for another collection, or for the record
			continue
		}
		some, err := p.ReadsList(who, list)
		names := false
		if some == nil && err == nil {
			names, err = p.rules.CopiesIn(p.view).Names(collection, row)
		}
		if names || err != nil {
			row.Published = who.User == ""
			return err == nil, err
		}
	}
	return false, nil
}
