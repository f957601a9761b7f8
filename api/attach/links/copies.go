package links

import (
	"bytes"
	"errors"
	"slices"
	"strings"

	lru "github.com/hashicorp/golang-lru/v2"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// maxNamedUnder bounds the files that the deletion of a tree releases, so that their rows fit into its
// transaction. The others stay.
const maxNamedUnder = 10_000

// maxBaseSegments bounds the slashes in an earlier base_url.
const maxBaseSegments = 8

// hashLength is that of a SHA-256 in hex.
const hashLength = 64

// UseCopies takes plugins.Capability.Copies from the plugins. Call it before the first request.
func (p *Rules) UseCopies(all []plugins.Capability) {
	p.named, _ = lru.New[listVersion, namers](maxCachedLists) // the size is valid
	for _, c := range all {
		if c.Copies != nil {
			p.copies = append(p.copies, c.Copies)
		}
	}
}

// Copies returns the collections that share files with one, itself included, or nil. p can be nil.
func (p *Rules) Copies(collection fsm.Path) (all []fsm.Path) {
	for i := 0; p != nil && i < len(p.copies); i++ {
		all = append(all, p.copies[i](collection)...)
	}
	return all
}

func mayNameFile(data []byte) bool { return bytes.Contains(data, []byte(`"attachment":{`)) }

// LocationIn returns the location that the data of a record name, or "".
func (p *Rules) LocationIn(data canon.Value) string {
	v, _ := data.GetPath("attachment", "location")
	url, _ := v.String()
	return strings.TrimPrefix(url, p.baseURL)
}

// namer is what a record says of its file. After a change of base_url it is not known where the former
// one ends. So it also names a file that has its hash, at any end of its URL.
type namer struct{ id, url, hash string }

func namerOf(id string, data canon.Value) namer {
	attachment, _ := data.Get("attachment")
	location, _ := attachment.Get("location")
	hash, _ := attachment.Get("hash")
	n := namer{id: id}
	n.url, _ = location.String()
	n.hash, _ = hash.String()
	return n
}

// fits reports whether the record has the hash of a file, and a URL that ends with its location.
func (n namer) fits(row *Row) bool {
	return len(n.hash) == hashLength && strings.HasPrefix(row.File, n.hash) && strings.HasSuffix("/"+n.url, "/"+row.Location)
}

func (p *Rules) names(data canon.Value, row *Row) bool {
	return p.LocationIn(data) == row.Location || namerOf("", data).fits(row)
}

// Find returns the location of the file that the data of a record name. That is LocationIn, unless no file
// is there and another one fits. Errors are those of the state.
func (p *Rules) Find(state fsm.Reader, data canon.Value) (string, error) {
	exact, n := p.LocationIn(data), namerOf("", data)
	location, rest := exact, n.url
	for tries := 2 + maxBaseSegments; tries > 0 && location != "" && len(n.hash) == hashLength; tries-- {
		if len(location) <= fsm.MaxNameBytes {
			if row, err := At(state, location); err != nil || row != nil && (location == exact || n.fits(row)) {
				return location, err
			}
		}
		location = rest
		_, rest, _ = strings.Cut(rest, "/")
	}
	return exact, nil
}

// Copies finds the files that copies of records name, in one state. It reads the records, and has no
// rows of its own, so it is also right after an import. What it reads becomes part of a decision. Errors
// are those of the state.
type Copies struct {
	rules *Rules
	state fsm.Reader
	named map[fsm.Path]namers // by collection
}

// namers has the records of a collection by their LocationIn, and by the hash of their file.
type namers map[string][]namer

// listVersion is the key of namers that are cached, so that a download costs no scan.
type listVersion struct {
	list     fsm.Path
	revision fsm.Revision
}

const maxCachedLists = 32

// CopiesIn returns the Copies of a state. p can be nil.
func (p *Rules) CopiesIn(r fsm.Reader) *Copies { return &Copies{p, r, map[fsm.Path]namers{}} }

func (c *Copies) locations(collection fsm.Path) (namers, error) {
	if all, known := c.named[collection]; known {
		return all, nil
	}
	list := collection.Child("records")
	l, err := c.state.List(list)
	all, cached := c.rules.named.Get(listVersion{list, l.Revision})
	if err == nil && !cached {
		if all, err = c.scan(list); err == nil && l.Revision < fsm.StagedRevision {
			c.rules.named.Add(listVersion{list, l.Revision}, all)
		}
	}
	c.named[collection] = all
	return all, errors.Join(err, c.state.RequireList(list))
}

func (c *Copies) scan(list fsm.Path) (namers, error) {
	all := namers{}
	return all, c.state.Scan(list, fsm.ScanOptions{Borrow: true, Keep: mayNameFile}, func(o *fsm.Object) bool {
		n := namerOf(o.Path.ID(), o.Data)
		n = namer{strings.Clone(n.id), strings.Clone(n.url), strings.Clone(n.hash)}
		location := strings.TrimPrefix(n.url, c.rules.baseURL)
		all[location], all[n.hash] = append(all[location], n), append(all[n.hash], n)
		return true
	})
}

// Names reports whether a record of a collection names a file. The file's own record does not count.
func (c *Copies) Names(collection fsm.Path, row *Row) (bool, error) {
	list := collection.Child("records")
	if c.named[collection] == nil && list != row.Record.List() { // mostly the copy has the same id
		o, err := c.state.Get(list.Child(row.Record.ID()))
		if err != nil || c.rules.names(o.Data, row) {
			return err == nil, err
		}
	}
	all, err := c.locations(collection)
	other := func(n namer) bool {
		return list.Child(n.id) != row.Record && (strings.TrimPrefix(n.url, c.rules.baseURL) == row.Location || n.fits(row))
	}
	return slices.ContainsFunc(all[row.Location], other) || slices.ContainsFunc(all[row.File[:min(len(row.File), hashLength)]], other), err
}

// Hold reports whether any of the collections that share a file Names it.
func (c *Copies) Hold(row *Row) (bool, error) {
	for _, collection := range c.rules.Copies(row.Record.Parent()) {
		if names, err := c.Names(collection, row); names || err != nil {
			return names, err
		}
	}
	return false, nil
}

// Holder returns a record that makes Hold true and describes the file with this hash, or "". It scans
// the collections, so it is for the rare case that a location is to get other bytes.
func (c *Copies) Holder(row *Row, hash string) (record fsm.Path, err error) {
	sought := []byte(`"hash":"` + hash + `"`)
	options := fsm.ScanOptions{Keep: func(data []byte) bool { return bytes.Contains(data, sought) }}
	for _, collection := range c.rules.Copies(row.Record.Parent()) {
		list := collection.Child("records")
		err = errors.Join(err, c.state.RequireList(list), c.state.Scan(list, options, func(o *fsm.Object) bool {
			if o.Path != row.Record && bytes.Contains(o.Data, sought) && c.rules.names(o.Data, row) {
				record = o.Path
			}
			return true
		}))
	}
	return record, err
}

// NamedUnder returns what to Release when a bucket or a collection is deleted.
func (c *Copies) NamedUnder(root fsm.Path) (named []string, err error) {
	if c.rules == nil || c.rules.copies == nil {
		return nil, nil
	}
	lists, err := c.state.ListsUnder(root)
	for _, list := range lists {
		if err == nil && len(named) < maxNamedUnder && list.ID() == "records" && c.rules.Copies(list.List()) != nil {
			failed := c.state.Scan(list, fsm.ScanOptions{Keep: mayNameFile}, func(o *fsm.Object) bool {
				var location string
				if location, err = c.rules.Find(c.state, o.Data); location != "" {
					named = append(named, location)
				}
				return err == nil && len(named) < maxNamedUnder
			})
			err = errors.Join(err, failed, c.state.RequireList(list))
		}
	}
	return named, err
}

// Release returns the operations that remove the files at some locations, if they are Kept without a
// reason. It sorts the locations.
func (c *Copies) Release(locations []string) ([]fsm.Op, error) {
	var change Change
	slices.Sort(locations)
	for _, location := range slices.Compact(locations) {
		row, err := At(c.state, location)
		needed := true
		if row != nil {
			needed, err = c.needs(row)
		}
		if err != nil {
			return nil, err
		}
		if !needed {
			change.Forget(row)
		}
	}
	return change.Ops(), nil
}

func (c *Copies) needs(row *Row) (bool, error) {
	// An editor can name any location, so the files of other collections are left alone.
	if c.rules.Copies(row.Record.Parent()) == nil || c.rules.KeepsOld(row.Record) {
		return true, nil
	}
	if state, err := row.State(c.state); state != Kept || err != nil {
		return true, err
	}
	if own, err := c.state.Get(row.Record); c.rules.names(own.Data, row) || err != nil {
		return true, err
	}
	return c.Hold(row)
}
