package query

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"quinto/api/query/fieldpath"
	"quinto/fsm/canon"
)

// What the parts of a query string are called. Kinto ignores what it does not know, so that a
// typing error in a DELETE takes the whole list. Here each part is understood or refused.

var (
	// listParams are the parameters of a list that are no filters.
	listParams = []string{"_limit", "_token", "_sort", "_fields", "_since", "_before", "_to"}
	// narrowingParams are those of them that keep objects out of a DELETE.
	narrowingParams = []string{"_limit", "_since", "_before", "_to"}
	// groupParams only count with Options.Groups.
	groupParams = []string{"_group", "_sum"}
	// readParams do not change what a request does. Kinto's clients add _expected to get past caches,
	// and jQuery adds _.
	readParams = []string{"_consistency", "_expected", "_"}
)

var (
	// foreignSyntax matches how axios, jQuery and other servers write lists and comparisons:
	// exclude_id[]=a, exclude_id[0]=a, age[gte]=3, age>=3. No record has such a field, so exclude_ or
	// min_ would match them all.
	foreignSyntax = regexp.MustCompile(`(\[(\$?(eq|ne|[gl]te?|n?in))?\]|[<>!])$|^(in|exclude|contains|not)_.*\[\d+\](\[[^\]]*\])*$`)
	// foreignMember matches not_a[x] and exclude_id.0, as qs writes them. They can be fields, so only
	// a DELETE asks for quotes, and only with the operators that match a missing field.
	foreignMember = regexp.MustCompile(`^(not|exclude|min|gt)_(id\.|[^"].*\[[^\]]*\]$)`)
	// bareComparison matches age>3, which has no value.
	bareComparison = regexp.MustCompile(`[<>][^"]*$`)
)

// checkNames refuses parameters that are neither filters nor known.
func (p *parse) checkNames() error {
	for _, a := range p.q.params {
		switch {
		case a.name != strings.TrimSpace(a.name):
			return refuse(a.name, "White space at an end of a name. If the field has it, write its name as a JSON string")
		case strings.ContainsAny(a.name, "]<>!") && (foreignSyntax.MatchString(a.name) || a.values[0] == "" && bareComparison.MatchString(a.name)):
			return refuse(a.name, "Write lists with commas, and comparisons like min_age=3. If the field has this name, write it as a JSON string")
		case p.Delete && foreignMember.MatchString(a.name):
			return refuse(a.name, "This looks like a list or an object. If the field has this name, write it as a JSON string")
		case a.name == "_consistency" && checkLevel(a.values) != nil:
			return checkLevel(a.values)
		case p.Delete && slices.Contains(narrowingParams, a.name) && p.lifts(a.name):
			return refuse(a.name, "This value would delete everything. If you mean that, leave the parameter out")
		case !strings.HasPrefix(a.name, "_"), slices.Contains(listParams, a.name), slices.Contains(readParams, a.name):
		case p.Groups && slices.Contains(groupParams, a.name):
		default:
			return refuse(a.name, fmt.Sprintf("Unknown parameter '%s'. To compare a field of this name, write eq_%[1]s", a.name))
		}
	}
	return nil
}

// checkLevel checks the values of _consistency. In a part of a batch, nobody else does.
func checkLevel(values []string) error {
	if len(values) > 1 {
		return refuse("_consistency", "Given more than once")
	}
	if !slices.Contains([]string{"", "linearizable", "session", "stale"}, values[0]) {
		return refuse("_consistency", `"`+values[0]+`" is not one of linearizable, session, stale`)
	}
	return nil
}

// lifts reports whether one of narrowingParams has a value that means no limit, such as null or
// _limit=0. Mostly a program has computed it by mistake.
func (p *parse) lifts(name string) bool {
	if name == "_limit" {
		return p.ints[name] == 0
	}
	return p.values[p.index(name)].Kind() == canon.Null
}

// CheckParams is for requests without filters. It returns an *Error unless url.ParseQuery reads all
// of the query string, and each parameter is known or one that any request can have. Only a list of
// fields can be repeated.
func CheckParams(rawQuery string, known ...string) error {
	if rawQuery == "" {
		return nil
	}
	values, err := url.ParseQuery(rawQuery)
	if err != nil {
		return refuseUnnamed("The query is not well formed: " + err.Error())
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		switch {
		case name == "_consistency" && checkLevel(values[name]) != nil:
			return checkLevel(values[name])
		case slices.Contains(readParams, name):
		case !slices.Contains(known, name):
			return refuse(name, fmt.Sprintf("Unknown parameter '%s'. This request can have: %s", name, cmp.Or(strings.Join(known, ", "), "none")))
		case len(values[name]) > 1 && name != "_fields":
			return refuse(name, "Given more than once")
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
	names = a.items()
	for i := range names {
		names[i] = strings.TrimSpace(names[i]) // as in "a, b"; the + of a URL is a blank too
	}
	return slices.DeleteFunc(names, func(name string) bool { return name == "" })
}
