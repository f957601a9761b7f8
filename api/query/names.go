package query

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"quinto/internal/fieldpath"
)

// What the parts of a query string are called. Kinto ignores what it does not know, so that a
// typing error in a DELETE takes the whole list. Here each part is understood or refused.

var (
	// listParams are the parameters of a list that are no filters.
	listParams = []string{"_limit", "_token", "_sort", "_fields", "_since", "_before", "_to"}
	// groupParams only count with Options.Groups.
	groupParams = []string{"_group", "_sum"}
	// readParams do not change what a read shows. Kinto's clients add _expected to get past caches,
	// and jQuery adds _.
	readParams = []string{"_consistency", "_expected", "_"}
)

// checkNames refuses parameters that are neither filters nor known.
func (p *parse) checkNames() error {
	for _, a := range p.q.params {
		switch {
		case a.name != strings.TrimSpace(a.name):
			return refuse(a.name, "White space at an end of a name. If the field has it, write its name as a JSON string")
		case !strings.HasPrefix(a.name, "_"), slices.Contains(listParams, a.name), slices.Contains(readParams, a.name):
		case p.Groups && slices.Contains(groupParams, a.name):
		default:
			return refuse(a.name, fmt.Sprintf("Unknown parameter '%s'. To compare a field of this name, write eq_%[1]s", a.name))
		}
	}
	return nil
}

// CheckParams is for endpoints without filters. It returns an *Error about a parameter that is
// neither known nor one that each read can have.
func CheckParams(values url.Values, known ...string) error {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if !slices.Contains(known, name) && !slices.Contains(readParams, name) {
			return refuse(name, fmt.Sprintf("Unknown parameter '%s'", name))
		}
	}
	return nil
}

// splitOperator splits a name such as min_age. A name without an operator is a field that must be
// equal. The field is "" if the name is only an operator.
func splitOperator(name string) (op Op, field string) {
	for _, o := range operators {
		if rest, ok := strings.CutPrefix(name, o.prefix); ok {
			return o.op, rest
		}
	}
	return OpEq, name
}

// parseField reads the name of a field in the parameter param.
func parseField(param, name string) (fieldpath.Path, error) {
	path, ok := fieldpath.Parse(name)
	switch {
	case name == "":
		return path, refuse(param, "A field is needed")
	case !ok:
		return path, refuse(param, "The name in quotes is not a JSON string")
	}
	return path, nil
}

// quotedItem matches a JSON string, perhaps with a sign, that is a whole item of a list.
var quotedItem = regexp.MustCompile(`^\s*[-+]?"(?:[^"\\]|\\.)*"\s*(?:,|$)`)

// items splits the values of a parameter at the commas that are not in a JSON string. It leaves out
// empty items.
func (a *param) items() (items []string) {
	for _, rest := range a.values {
		for rest != "" {
			item, after, _ := strings.Cut(rest, ",")
			if strings.Contains(item, `"`) {
				if whole := quotedItem.FindString(rest); whole != "" {
					item, after = strings.TrimSuffix(whole, ","), rest[len(whole):]
				}
			}
			if rest = after; item != "" {
				items = append(items, item)
			}
		}
	}
	return items
}

// names returns the items of a parameter that lists fields; nil: it is absent or empty. They can
// also be a JSON array, which is how kinto-http.py sends a list.
func (p *parse) names(param string) (names []string) {
	i := p.index(param)
	if i < 0 {
		return nil
	}
	a := &p.q.params[i]
	if text := a.values[0]; len(a.values) == 1 && strings.HasPrefix(text, "[") && json.Unmarshal([]byte(text), &names) == nil {
		return names
	}
	return a.items()
}
