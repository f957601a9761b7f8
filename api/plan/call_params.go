package plan

import (
	"net/http"
	"slices"

	"quinto/api/query"
	"quinto/fsm"
	"quinto/plugins"
)

// Only lists have filters. Every other request names its parameters, and the rest is refused:
// DELETE …/records/x?status=old looks like a condition, and would delete x in any case.

// checkParams returns a 400 if a query string has more than the known parameters.
func checkParams(rawQuery string, known ...string) error {
	if rawQuery == "" || slices.Contains(known, plugins.AnyParameter) {
		return nil
	}
	return QueryError(query.CheckParams(rawQuery, known...))
}

// params returns the parameters that the request can have.
func (c *call) params() []string {
	deletes := c.r.Method == http.MethodDelete
	switch {
	case !deletes && !c.r.Safe():
		return nil
	case !c.Object:
		return []string{plugins.AnyParameter} // query.Parse decides
	case deletes && c.Kind.User != nil:
		return []string{timeParam, erasureParam}
	case deletes:
		return []string{timeParam}
	case c.cfg.AsKinto: // its own tests need this, and a read loses nothing
		return []string{plugins.AnyParameter}
	}
	if bucket, collection := fsm.Scopes(c.last().Path); c.last().Path == bucket || c.last().Path == collection {
		return []string{"_fields", quotaParam}
	}
	return []string{"_fields"}
}

// The parameters of the DELETE of an object.
const (
	timeParam    = "last_modified"
	erasureParam = "data"
)
