package fsm

// Tally follows what one transaction adds to the usage of scopes, and holds it to limits. Its
// compares say "at most so much is used". So writes to one scope only conflict if they would pass
// a limit together.
type Tally struct {
	view    *View
	overlay *Overlay
	limits  func(scope string) (Usage, error)
	scopes  map[string]*tallied
	freed   []Compare // the deleted trees, whose room the transaction may use
}

// NoLimit stands for a Measure that has no limit.
const NoLimit = -1

// tallied is one scope of a Tally.
type tallied struct {
	usageRow       // with the transaction so far
	before   Usage // in the view
	most     Usage // how much there may be before the transaction, or NoLimit
	emptied  bool  // the transaction has deleted it, so others can add nothing
}

// Excess says which limit an operation would pass.
type Excess struct {
	Scope       string
	Measure     Measure
	Used, Limit int64
}

// NewTally returns the Tally for an overlay on v. limits returns how much a scope may contain.
func NewTally(v *View, o *Overlay, limits func(scope string) (Usage, error)) *Tally {
	return &Tally{view: v, overlay: o, limits: limits, scopes: map[string]*tallied{}}
}

func (t *Tally) scope(name string) (s *tallied, err error) {
	if s = t.scopes[name]; s != nil {
		return s, nil
	}
	s = &tallied{most: Usage{NoLimit, NoLimit, NoLimit}, emptied: t.overlay.dropped(Path(name))}
	if !s.emptied {
		s.usageRow, err = readUsage(t.view.snap, name)
	}
	s.before, t.scopes[name] = s.used, s
	return s, err
}

// Add counts op, before the overlay stages it. If op would pass a limit, Add counts nothing, and
// returns that limit. What adds nothing always passes. Errors are those of Stage and of limits.
func (t *Tally) Add(op *Op) (*Excess, error) {
	if op.Type == OpFlush {
		t.empty(func(Path) bool { return true })
	}
	bucket, collection := Scopes(op.Path)
	if bucket == "" || op.Type != OpPut && op.Type != OpDelete && op.Type != OpDeleteTree {
		return nil, nil
	}
	b, err := t.scope(string(bucket))
	if err != nil {
		return nil, err
	}
	cascade := op.Type == OpDeleteTree && (op.Path == bucket || op.Path == collection)
	more, err := t.growth(op, cascade)
	if err != nil {
		return nil, err
	}
	if op.Name != "" {
		b.creator = op.Name
	}
	names := []string{string(bucket), string(collection), b.user()}
	for _, name := range names {
		if excess, err := t.check(name, more); excess != nil || err != nil {
			return excess, err
		}
	}
	for _, name := range names {
		if s := t.scopes[name]; s != nil {
			s.used = s.used.plus(more, 1)
		}
	}
	if cascade {
		t.empty(func(scope Path) bool { return scope == op.Path || scope.Under(op.Path) })
	}
	return nil, nil
}

// growth returns what op adds to its scopes.
func (t *Tally) growth(op *Op, cascade bool) (more Usage, err error) {
	if cascade {
		s, err := t.scope(string(op.Path))
		if !s.emptied {
			t.freed = append(t.freed, Compare{Kind: CompareUsage, Key: string(op.Path), Revision: Revision(s.changes)})
		}
		return more.plus(s.used, -1), err
	}
	if op.Type == OpPut {
		more = usageOf(op.Path, op.Data)
	}
	old, err := t.overlay.replaced(op)
	if err == nil {
		_, err = op.names(&old) // what the overlay refuses must not free any room
	}
	if old.Exists() {
		more = more.plus(usageOf(op.Path, old.Data), -1)
	}
	return more, err
}

// check compares a scope with its limits, and notes how much room the transaction needs.
func (t *Tally) check(name string, more Usage) (*Excess, error) {
	if name == "" {
		return nil, nil
	}
	s, err := t.scope(name)
	if err != nil || more[Bytes] <= 0 { // nothing grows without bytes
		return nil, err
	}
	limits, err := t.limits(name)
	if err != nil {
		return nil, err
	}
	for m, used := range s.used.plus(more, 1) {
		switch most := s.before[m] + limits[m] - used; {
		case limits[m] == NoLimit || more[m] <= 0:
		case used > limits[m]:
			return &Excess{name, Measure(m), used, limits[m]}, nil
		case !s.emptied && (s.most[m] == NoLimit || most < s.most[m]):
			s.most[m] = most
		}
	}
	return nil, nil
}

func (t *Tally) empty(gone func(scope Path) bool) {
	for name, s := range t.scopes {
		if gone(Path(name)) {
			s.usageRow, s.emptied = usageRow{}, true
		}
	}
}

// Compares returns what has to hold for the transaction to stay within the limits.
func (t *Tally) Compares() (all []Compare) {
	for name, s := range t.scopes {
		for m, most := range s.most {
			if most != NoLimit {
				all = append(all, Compare{Kind: CompareBytes + CompareKind(m), Key: name, Revision: Revision(most)})
			}
		}
	}
	if all == nil {
		return nil
	}
	return append(all, t.freed...)
}
