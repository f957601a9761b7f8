package canon

// ObjectBuilder builds an object from its members. The caller makes sure that their keys differ.
type ObjectBuilder struct{ b []byte }

// Add adds a member.
func (o *ObjectBuilder) Add(key string, val Value) {
	o.b = append(o.b, ',')
	o.b = append(append(AppendString(o.b, key), ':'), val...)
}

// Len is the number of bytes so far.
func (o *ObjectBuilder) Len() int { return len(o.b) }

// Value gives the object. Call it once, at the end.
func (o *ObjectBuilder) Value() Value {
	if len(o.b) == 0 {
		return Value("{}")
	}
	o.b[0] = '{'
	return append(o.b, '}')
}

// ArrayBuilder builds an array from its elements.
type ArrayBuilder struct{ b []byte }

// Add adds an element.
func (a *ArrayBuilder) Add(val Value) { a.b = append(append(a.b, ','), val...) }

// Value gives the array. Call it once, at the end.
func (a *ArrayBuilder) Value() Value {
	if len(a.b) == 0 {
		return Value("[]")
	}
	a.b[0] = '['
	return append(a.b, ']')
}

// Filter gives a new array with the elements of array that keep accepts.
func Filter(array Value, keep func(e Value) bool) Value {
	var kept ArrayBuilder
	array.Elements(func(e Value) bool {
		if keep(e) {
			kept.Add(e)
		}
		return true
	})
	return kept.Value()
}

// Members gives the members of an object by key.
func (v Value) Members() map[string]Value {
	m := map[string]Value{}
	v.Each(func(key string, val Value) bool { m[key] = val; return true })
	return m
}
