package plan

import (
	"quinto/api/query"
	"quinto/fsm"
	"quinto/internal/words"
)

// TextIndex returns the text index that is declared for a list, whether it is built or not. fields
// is nil if there is none.
func (p *Plan) TextIndex(list fsm.Path) (name string, fields *words.Fields, err error) {
	return "", nil, nil
}

// ScanWords calls f for the records within bounds that may match q, the newest first. ok is false
// if the text index of the list cannot say which these are.
func (p *Plan) ScanWords(list fsm.Path, q *words.Query, bounds fsm.ScanOptions, f func(*fsm.Object) bool) (ok bool, err error) {
	return false, nil
}

// indexed returns the candidates that an index has for the query; nil: none fits. See choose.
func (l *listing) indexed(bounds fsm.ScanOptions, paged bool) (*source, error) { return nil, nil }

// countIndexed counts the matches without reading them. ok is false if no index can.
func (l *listing) countIndexed() (n int64, ok bool, err error) { return 0, false, nil }

// groupIndexed fills the groups without reading records. ok is false if no index can.
func (l *listing) groupIndexed(g *query.Groups) (ok bool, err error) { return false, nil }
