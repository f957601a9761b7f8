package query

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"strings"
	"unicode/utf8"

	"quinto/fsm/canon"
)

// param is a parameter of the query string with all its values. Parameters are in the order of
// their first value.
type param struct {
	name   string
	values []string
}

// parseParams splits and decodes a query string as WebOb does. "+" is a space, an invalid percent
// escape stands for itself, a name without "=" has an empty value, and empty pieces are skipped.
func parseParams(raw string) ([]param, error) {
	if len(raw) > MaxQueryBytes {
		return nil, refuseUnnamed(fmt.Sprintf("Query string is longer than %d bytes", MaxQueryBytes))
	}
	var params []param
	at := map[string]int{}
	for piece := range strings.SplitSeq(raw, "&") {
		if piece == "" {
			continue
		}
		name, value, _ := strings.Cut(piece, "=")
		name, value = unescapeParam(name), unescapeParam(value)
		if !utf8.ValidString(name) || !utf8.ValidString(value) {
			return nil, &EncodingError{Query: strings.Clone(raw)}
		}
		i, ok := at[name]
		if !ok {
			i = len(params)
			at[name] = i
			params = append(params, param{name: name})
		}
		params[i].values = append(params[i].values, value)
	}
	return params, nil
}

// stringValue returns s as a JSON string.
func stringValue(s string) canon.Value { return canon.AppendString(nil, s) }

// native returns the value as JSON if it is valid JSON, and otherwise as a string. Several values
// become a list of strings, which is how Kinto's errors show them.
func (a *param) native() (canon.Value, error) {
	if len(a.values) > 1 {
		return stringList(a.values), nil
	}
	return nativeText(a.name, a.values[0])
}

// nativeText only fails for JSON beyond the limits, for which Kinto answers 500.
func nativeText(name, text string) (canon.Value, error) {
	lim := canon.Limits{KeyBytes: MaxQueryBytes}
	if strings.HasPrefix(name, "contains_") {
		lim.Members = MaxContainsValues
	}
	v, err := canon.Canonical([]byte(text), lim)
	if err == nil {
		return v, nil
	}
	limitError := &canon.LimitError{}
	if errors.As(err, &limitError) {
		return nil, refuseValue(name)
	}
	return stringValue(text), nil
}

func stringList(texts []string) canon.Value {
	var list canon.ArrayBuilder
	for _, text := range texts {
		list.Add(stringValue(text))
	}
	return list.Value()
}

// elements returns the values of contains_ and contains_any_. Each value of the parameter is an
// array of them, or one of them.
func (a *param) elements() (canon.Value, error) {
	var list canon.ArrayBuilder
	for _, text := range a.values {
		v, err := nativeText(a.name, text)
		if err != nil {
			return nil, err
		}
		if v.Kind() != canon.Array {
			list.Add(v)
		}
		for e := range v.Elements {
			list.Add(e)
		}
	}
	v := list.Value()
	if v.Len() > MaxContainsValues {
		return nil, refuseValue(a.name)
	}
	return v, nil
}

// listValues returns the values of in_ and exclude_. The list is split first, and then each item is
// read as JSON.
func (a *param) listValues() (canon.Value, error) {
	for _, text := range a.values {
		// It would be cut at its commas, and exclude_ would exclude nothing.
		text = strings.TrimSpace(text)
		if strings.HasPrefix(text, "[") && strings.HasSuffix(text, "]") || strings.HasPrefix(text, "{") && json.Valid([]byte(text)) {
			return nil, refuse(a.name, `Write the values with commas between them, and without brackets. JSON arrays only work in "all"`)
		}
	}
	var list canon.ArrayBuilder
	items := a.items()
	for i, item := range items {
		if i == MaxInValues {
			return nil, refuse(a.name, fmt.Sprintf("More than %d values for %s", MaxInValues, a.name))
		}
		blank := i > 0 && item[0] == ' ' || i < len(items)-1 && strings.HasSuffix(item, " ")
		if (blank || item[0] == '"') && !json.Valid([]byte(item)) { // as in a, b or "a,b
			return nil, refuse(a.name, "A blank beside a comma, or an open quote. If the value has that, write it as a JSON string")
		}
		v, err := nativeText(a.name, item)
		if err != nil {
			return nil, err
		}
		list.Add(v)
	}
	return list.Value(), nil
}

// schema reads all values, and checks the parameters that have a type in Kinto's schema. It returns
// all errors together.
func (p *parse) schema() error {
	p.values = make([]canon.Value, len(p.q.params))
	p.ints, p.texts = map[string]int64{}, map[string]string{}
	var details []Detail
	for i := range p.q.params {
		a := &p.q.params[i]
		value, err := p.value(a)
		if err != nil {
			return err
		}
		var why string
		switch a.name {
		case "_limit", "_since", "_to", "_before", fieldModified:
			value, why = p.intParam(a, value)
		case "_token", fieldID:
			value, why = p.textParam(a, value)
		}
		if why != "" {
			details = append(details, Detail{Name: a.name, Description: why})
		}
		p.values[i] = value
	}
	if len(details) > 0 {
		return newError(details...)
	}
	return nil
}

func (p *parse) value(a *param) (canon.Value, error) {
	switch {
	case strings.HasPrefix(a.name, "contains_"):
		return a.elements()
	case strings.HasPrefix(a.name, "in_"), strings.HasPrefix(a.name, "exclude_"):
		return a.listValues()
	}
	return a.native()
}

// untyped returns true and false as strings, because Kinto's schema does not treat them as JSON.
func untyped(a *param, value canon.Value) canon.Value {
	if value.Kind() == canon.Bool {
		return stringValue(a.values[0])
	}
	return value
}

// maxInteger is Kinto's POSTGRESQL_MAX_INTEGER_VALUE.
var maxInteger = new(big.Int).Lsh(big.NewInt(1), 63)

// intParam reads an integer as Kinto does. An empty value counts as absent, and is returned as
// it was.
func (p *parse) intParam(a *param, value canon.Value) (result canon.Value, why string) {
	typed := untyped(a, value)
	if canon.Falsy(typed) && typed.Kind() != canon.Number {
		return value, ""
	}
	n, ok := pythonInt(typed)
	switch {
	case !ok:
		return value, fmt.Sprintf(`"%s" is not a number`, canon.PythonStr(typed))
	case n.Sign() < 0:
		return value, fmt.Sprintf("%s is less than minimum value 0", n)
	case n.Cmp(maxInteger) > 0:
		return value, fmt.Sprintf("%s is greater than maximum value %s", n, maxInteger)
	}
	i := int64(math.MaxInt64) // in place of 2^63; it makes no difference
	if n.IsInt64() {
		i = n.Int64()
	}
	p.ints[a.name] = i
	return canon.Value(n.String()), ""
}

// textParam reads a string as Kinto does. An empty value counts as absent, and is returned as it
// was.
func (p *parse) textParam(a *param, value canon.Value) (result canon.Value, why string) {
	typed := untyped(a, value)
	if canon.Falsy(typed) {
		return value, ""
	}
	text, ok := typed.String()
	if !ok {
		return value, fmt.Sprintf("%s is not a string: {'%s': ''}", canon.PythonStr(typed), a.name)
	}
	p.texts[a.name] = text
	return typed, ""
}

// pythonInt converts a value as Python's int() does. It truncates floats, and reads strings with
// white space, a sign and single underscores.
func pythonInt(v canon.Value) (*big.Int, bool) {
	switch v.Kind() {
	case canon.Number:
		if v.IsInt() {
			return new(big.Int).SetString(string(v), 10)
		}
		f, _ := v.Float()
		n, _ := big.NewFloat(f).Int(nil)
		return n, true
	case canon.String:
		text, _ := v.String()
		text = strings.TrimSpace(text)
		if !digitsWithUnderscores(strings.TrimLeft(text[:min(1, len(text))], "+-") + text[min(1, len(text)):]) {
			return nil, false
		}
		return new(big.Int).SetString(strings.ReplaceAll(text, "_", ""), 10)
	}
	return nil, false
}

func digitsWithUnderscores(s string) bool {
	for part := range strings.SplitSeq(s, "_") {
		if part == "" || strings.Trim(part, "0123456789") != "" {
			return false
		}
	}
	return true
}
