package importexport

import (
	"fmt"
	"slices"

	"quinto/api/cells"
	"quinto/fsm"
	"quinto/plugins/kit/stamp"
)

// maxMoveWarnings limits the groups that an export names as left behind.
const maxMoveWarnings = 100

// move is the export of frozen buckets for another cell, where the same names can be those of strangers.
type move struct {
	frozen map[string]fsm.Revision // when, by the id of the bucket
	warned map[string]bool         // groups
}

func moveOf(v *fsm.View, selected Selection) (*move, error) {
	m := &move{map[string]fsm.Revision{}, map[string]bool{}}
	for _, bucket := range selected {
		row, err := v.Get(fsm.FrozenList.Child(bucket))
		if err != nil {
			return nil, err
		}
		m.frozen[bucket] = row.Revision
	}
	return m, nil
}

// prepare changes an item, if its bucket moves.
func (m *move) prepare(v *fsm.View, i *Item) error {
	freeze := m.frozen[cells.BucketOf(i.Path)]
	if freeze == 0 || i.List {
		return nil
	}
	m.dropOtherGroups(i)
	if isRecord(i.Path) {
		i.Version = uint64(i.written) // for cells.MayHaveWritten
	}
	if i.Path.Parent() != "" {
		return nil
	}
	i.Version = uint64(freeze) // for checkArrival
	locked, err := stamp.All(v)
	if len(locked) > 0 {
		i.Warnings = append(i.Warnings, fmt.Sprintf("the source has locked out %d users, and locks do not move: compare `quinto locked-users` in both cells", len(locked)))
	}
	return err
}

// dropOtherGroups takes the groups that stay behind out of an item's permissions.
func (m *move) dropOtherGroups(i *Item) {
	for name, principals := range i.Permissions {
		i.Permissions[name] = slices.DeleteFunc(principals, func(who string) bool {
			bucket := cells.BucketOf(fsm.Path(who))
			stays := bucket != "" && m.frozen[bucket] == 0
			if stays && !m.warned[who] && len(m.warned) < maxMoveWarnings {
				m.warned[who] = true
				i.Warnings = append(i.Warnings, fmt.Sprintf("%q does not move, and loses its rights, such as that on %s", who, i.Path))
			}
			return stays
		})
	}
}

// checkArrival returns ErrTaken if a bucket moves to where another one is. No mode mixes the two.
func (p *Planner) checkArrival(old *fsm.Object, i *Item) error {
	moves := p.Mode.Export && p.Source != 0 && i.Version != 0 && i.list() == "/buckets"
	if !moves || !old.Exists() || old.Origin == p.origin(i) {
		return nil
	}
	return fmt.Errorf("%s: %w, so the rest was not written: a frozen bucket only moves to a cell that has none of its name", i.Path, ErrTaken)
}
