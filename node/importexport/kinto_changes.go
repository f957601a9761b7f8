package importexport

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"sync"

	"golang.org/x/sync/errgroup"

	"quinto/fsm"
)

// lastPages is how many pages at the end of a long list are listed again. Kinto can commit a change
// after others that have a later time. They leave room for what is new in the same answer.
const lastPages = pageObjects/pageSize - 1

// confirmations says whose permissions are known to be still there. DELETE /__user_data__ is the only way
// in which Kinto changes permissions without a new last_modified, and it takes all of a principal. So one
// unchanged object that still names him stands for all that were imported since. Goroutines can share it.
type confirmations struct {
	mu    sync.Mutex
	since map[string]fsm.Revision // by principal
}

// note compares an object in the cluster with what the source has now.
func (c *confirmations) note(held, now *Item) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.since == nil {
		c.since = map[string]fsm.Revision{}
	}
	for permission, principals := range held.Permissions {
		for _, p := range principals {
			earlier := c.since[p] == 0 || held.Revision < c.since[p]
			if earlier && now.LastModified == held.LastModified && slices.Contains(now.Permissions[permission], p) {
				c.since[p] = held.Revision
			}
		}
	}
}

// cover reports whether all permissions of an object in the cluster are confirmed.
func (c *confirmations) cover(held *Item) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, principals := range held.Permissions {
		for _, p := range principals {
			if c.since[p] == 0 || c.since[p] > held.Revision {
				return false
			}
		}
	}
	return true
}

// versions returns what the cluster has in some parts of a list, by version.
func versions(ctx context.Context, here *inventory, list fsm.Path, spans []Span) (map[uint64]*Item, error) {
	known := map[uint64]*Item{}
	return known, here.each(ctx, list, spans, func(i *Item) error { known[i.Version] = i; return nil })
}

// mayShorten reports whether it is worth trying to read only the end of a list.
func (k *kintoSource) mayShorten(list fsm.Path, here *inventory) bool {
	return k.unchanged[list.List()] && here.maySkip(list) && !here.files && len(here.of(list).Pages) > lastPages+1
}

// changes passes the end of a long list to yield, and completes the item that ends it. That gets no part
// if more has changed: an object is missing or too many, tombstones were purged, or a principal was erased.
func (k *kintoSource) changes(ctx context.Context, end *Item, here *inventory, yield func(*Item) error) error {
	list, pages := end.Path, here.of(end.Path).Pages
	last := Span{pages[len(pages)-lastPages].From, always.To}
	known, err := versions(ctx, here, list, []Span{last})
	if err == nil {
		end.LastModified, err = k.since(ctx, list, last.From-1, known, yield)
	}
	if err == nil {
		err = here.refresh(ctx, list)
	}
	if err != nil {
		return err
	}
	held := here.of(list)
	same, err := k.sameNumbers(ctx, list, held)
	if same {
		same, err = k.confirm(ctx, held.Named)
	}
	if same {
		end.part = &part{sum: held.Sum, checked: true}
	}
	return err
}

// sameNumbers reports whether a list has as many objects as the cluster, and the same first tombstone. A
// purge takes the oldest ones.
func (k *kintoSource) sameNumbers(ctx context.Context, list fsm.Path, held *Held) (bool, error) {
	header, err := k.get(ctx, string(list), nil)
	if err != nil || header.Get("Total-Objects") != strconv.FormatInt(held.Live, 10) {
		return false, err
	}
	var first struct {
		Data []json.RawMessage `json:"data"`
	}
	_, err = k.get(ctx, string(list)+"?_since=0&deleted=true&_sort=last_modified&_limit=1", &first)
	if err != nil || len(first.Data) == 0 {
		return err == nil && held.FirstTombstone == 0, err
	}
	i, ok := listed(list, first.Data[0])
	return ok && i.LastModified == held.FirstTombstone, nil
}

// confirm reads those of the objects whose permissions are not confirmed, and reports whether all are now.
func (k *kintoSource) confirm(ctx context.Context, objects map[string]*Item) (bool, error) {
	g, running := errgroup.WithContext(ctx)
	g.SetLimit(readers)
	for _, held := range objects {
		if !k.confirmed.cover(held) {
			g.Go(func() error { return k.object(running, &Item{Path: held.Path}, held) })
		}
	}
	if err := g.Wait(); err != nil {
		return false, err
	}
	for _, held := range objects {
		if !k.confirmed.cover(held) {
			return false, nil
		}
	}
	return true, nil
}

// isGone reports whether an object of the cluster that is no longer listed was deleted. To most users Kinto
// says 403 of a deleted bucket too. That proves nothing: the user may have lost his right.
func (k *kintoSource) isGone(ctx context.Context, held *Item) (bool, error) {
	_, err := k.get(ctx, (&url.URL{Path: string(held.Path)}).EscapedPath(), nil)
	if s := new(statusError); errors.As(err, &s) && !s.passing() {
		return s.status == http.StatusNotFound, nil
	}
	return false, err
}
