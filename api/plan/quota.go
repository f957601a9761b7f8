package plan

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"quinto/api/protocol"
	"quinto/api/reply"
	"quinto/fsm"
	"quinto/internal/config"
	"quinto/plugins"
)

// QuotaRules are the quotas of buckets and collections. Errors are about the settings.
type QuotaRules interface {
	// Quota returns how much a bucket or a collection may contain, or fsm.NoLimit for a measure.
	Quota(scope fsm.Path) (fsm.Usage, error)
	// ItemQuota returns the largest fsm.Size for the object at a path, or fsm.NoLimit.
	ItemQuota(at fsm.Path) (int64, error)
}

const (
	quotaParam  = "_quota"
	quotaHeader = "Quinto-Quota"
)

var measureNames = [...]string{fsm.Bytes: "bytes", fsm.Items: "items", fsm.Buckets: "buckets"}

func (p *Planner) hasQuotas() bool {
	return p.quotas != nil || p.cfg.Current().UserQuota != config.Quota{}
}

// quotaOf returns the limits of a bucket, a collection or a user.
func (p *Planner) quotaOf(scope string) (fsm.Usage, error) {
	limits := fsm.Usage{fsm.NoLimit, fsm.NoLimit, fsm.NoLimit}
	switch isPath := strings.HasPrefix(scope, "/"); {
	case isPath && p.quotas != nil:
		return p.quotas.Quota(fsm.Path(scope))
	case isPath || scope == plugins.LocalAdministrator || slices.Contains(p.cfg.Admins, scope):
		return limits, nil
	}
	q := p.cfg.Current().UserQuota
	for m, limit := range (fsm.Usage{fsm.Bytes: q.Bytes, fsm.Items: q.Items, fsm.Buckets: q.Buckets}) {
		if limit > 0 {
			limits[m] = limit
		}
	}
	return limits, nil
}

// checkQuotas counts an operation that is about to be staged, or refuses it.
func (p *Plan) checkQuotas(op *fsm.Op) error {
	if !p.hasQuotas() {
		return nil
	}
	if err := p.checkItemQuota(op); err != nil {
		return err
	}
	if p.tally == nil {
		p.tally = fsm.NewTally(p.view, p.overlay, p.quotaOf)
	}
	excess, err := p.tally.Add(op)
	if excess != nil {
		return overQuota(excessFormat(excess), excess.Used, excess.Limit)
	}
	return err
}

// checkItemQuota refuses an object that is too large. One from before the quota may keep its size, so
// that permissions on it can still be taken away.
func (p *Plan) checkItemQuota(op *fsm.Op) error {
	if op.Type != fsm.OpPut || p.quotas == nil {
		return nil
	}
	size := fsm.Size(op.Path, op.Data)
	limit, err := p.quotas.ItemQuota(op.Path)
	if err != nil || limit == fsm.NoLimit || size <= limit {
		return err
	}
	if old, err := p.state.Get(op.Path); err != nil || len(op.Data) <= len(old.Data) {
		return err
	}
	return overQuota("Maximum bytes per object exceeded (%d > %d Bytes).", size, limit)
}

// excessFormat returns the message for a limit. Those of buckets and collections are Kinto's.
func excessFormat(e *fsm.Excess) string {
	what, size := "User", "total size"
	if bucket, collection := fsm.Scopes(fsm.Path(e.Scope)); collection != "" {
		what, size = "Collection", "size"
	} else if bucket != "" {
		what = "Bucket"
	}
	return what + " maximum " + [...]string{
		fsm.Bytes:   size + " exceeded (%d > %d Bytes).",
		fsm.Items:   "number of objects exceeded (%d > %d objects).",
		fsm.Buckets: "number of buckets exceeded (%d > %d buckets).",
	}[e.Measure]
}

func overQuota(format string, used, limit int64) error {
	return &protocol.Error{Status: http.StatusInsufficientStorage, Errno: protocol.ErrnoForbidden, Message: fmt.Sprintf(format, used, limit)}
}

// serverFailed tells a fault of the server from a refusal. A quota is a refusal, despite its 507.
func serverFailed(f *protocol.Error) bool {
	return f.Status >= http.StatusInternalServerError && f.Errno != protocol.ErrnoForbidden
}

// addQuotas adds to a transaction what its quotas need.
func (p *Plan) addQuotas(t *fsm.Txn) {
	if p.tally == nil {
		return
	}
	t.Compares = append(t.Compares, p.tally.Compares()...)
	if !p.view.CountsUsage() {
		t.Ops = append(t.Ops, fsm.Op{Type: fsm.OpCountUsage})
	}
}

// showQuota adds the usage of a bucket or a collection to the answer of its GET, if that asks for it.
// The bucket's creator also sees his own.
func (c *call) showQuota(out *reply.Reply) error {
	if !c.hasQuotas() || !c.view.CountsUsage() || !strings.Contains(c.r.Query, quotaParam) {
		return nil
	}
	at := c.last().Path
	bucket, collection := fsm.Scopes(at)
	if values, _ := url.ParseQuery(c.r.Query); values.Get(quotaParam) != "true" || at != bucket && at != collection {
		return nil
	}
	if may, err := c.May(c.who, "read", at); !may { // he may see the attributes, but not what is below
		return err
	}
	parts, creator, err := c.describeUsage(string(at), "", fsm.Bytes, fsm.Items)
	if err == nil && creator != "" && creator == c.who.User && c.who.Key == nil {
		var own []string
		own, _, err = c.describeUsage(creator, "user-", fsm.Bytes, fsm.Items, fsm.Buckets)
		parts = append(parts, own...)
	}
	out.Header = append(out.Header, protocol.Field(quotaHeader, strings.Join(parts, ", ")))
	if c.r.Header["origin"] != "" {
		out.Header = append(out.Header, protocol.Field("Access-Control-Expose-Headers", quotaHeader))
	}
	return err
}

// describeUsage returns members of a dictionary of RFC 9651, such as "items=3;max=10".
func (p *Plan) describeUsage(scope, prefix string, measures ...fsm.Measure) (parts []string, creator string, err error) {
	used, creator, err := p.view.Usage(scope)
	if err != nil {
		return nil, "", err
	}
	limits, err := p.quotaOf(scope)
	for _, m := range measures {
		part := fmt.Sprintf("%s%s=%d", prefix, measureNames[m], used[m])
		if limits[m] != fsm.NoLimit {
			part += fmt.Sprintf(";max=%d", limits[m])
		}
		parts = append(parts, part)
	}
	return parts, creator, err
}
