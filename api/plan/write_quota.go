package plan

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"quinto/api/config"
	"quinto/api/protocol"
	"quinto/api/protocol/reply"
	"quinto/fsm"
	"quinto/plugins"
)

const (
	quotaParam  = "_quota"
	quotaHeader = "Quinto-Quota"
)

var measureNames = [...]string{fsm.Bytes: "bytes", fsm.Items: "items", fsm.Buckets: "buckets", fsm.Stored: "stored", fsm.History: "history"}

func (p *Planner) hasQuotas() bool {
	return p.quotas != nil || p.cfg.Current().Quota != config.Quota{}
}

// quotaOf returns the limits of a bucket, a collection or a user.
func (p *Planner) quotaOf(scope string) (limits fsm.Usage, err error) {
	limits = fsm.NoLimits()
	limit := func(m fsm.Measure, setting int64) {
		if setting > 0 {
			limits[m] = setting
		}
	}
	switch q := &p.cfg.Current().Quota; {
	case strings.HasPrefix(scope, "/"):
		if p.quotas != nil {
			limits, err = p.quotas.Quota(fsm.Path(scope))
		}
		if fsm.Path(scope).List() == "/buckets" {
			limit(fsm.Stored, q.BucketBytes)
		}
	case scope != plugins.LocalAdministrator && !slices.Contains(p.cfg.Admins, scope):
		limit(fsm.Stored, q.UserBytes)
		limit(fsm.Items, q.UserItems)
		limit(fsm.Buckets, q.UserBuckets)
	}
	return limits, err
}

// checkQuotas counts an operation that is about to be staged, or refuses it.
func (p *Plan) checkQuotas(op *fsm.Op) error {
	if !p.hasQuotas() || p.imagined {
		return nil
	}
	if err := p.checkItemQuota(op); err != nil {
		return err
	}
	excess, err := p.ownTally().Add(op)
	return cmp.Or(err, refuseExcess(excess))
}

func (p *Plan) ownTally() *fsm.Tally {
	if p.tally == nil {
		p.tally = fsm.NewTally(p.view, p.overlay, p.quotaOf)
	}
	return p.tally
}

// netQuotas lets the rest of a request, or of a part of a batch, be checked by its result. Nobody can
// choose an order in which a plugin's writes to several collections always make room first.
func (p *Plan) netQuotas() {
	if p.depth == 0 && p.hasQuotas() && !p.imagined {
		p.ownTally().Net()
	}
}

// settleQuotas ends netQuotas. Its refusal comes after the operations were staged, so it ends a batch.
func (p *Plan) settleQuotas() error {
	if p.tally == nil {
		return nil
	}
	return refuseExcess(p.tally.Settle())
}

func refuseExcess(e *fsm.Excess) error {
	if e == nil {
		return nil
	}
	return overQuota(excessFormat(e), e.Used, e.Limit)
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
	if p.depth > 0 { // a trial: the request itself may have shortened the object
		if old, err := p.view.Get(op.Path); err != nil || len(op.Data) <= len(old.Data) {
			return err
		}
	}
	return overQuota("Maximum bytes per object exceeded (%d > %d Bytes).", size, limit)
}

// excessFormat returns the message for a limit. Those of buckets and collections are Kinto's.
func excessFormat(e *fsm.Excess) string {
	what, size := "User", "total size"
	switch bucket, collection := fsm.Scopes(fsm.Path(e.Scope)); {
	case collection != "":
		what, size = "Collection", "size"
	case bucket != "":
		what = "Bucket"
	case e.Deleted:
		size = "size of deleted buckets and groups"
	}
	return what + " maximum " + [...]string{
		fsm.Bytes:   size + " exceeded (%d > %d Bytes).",
		fsm.Stored:  size + " exceeded (%d > %d Bytes).",
		fsm.Items:   "number of objects exceeded (%d > %d objects).",
		fsm.Buckets: "number of buckets exceeded (%d > %d buckets).",
	}[e.Measure]
}

func overQuota(format string, used, limit int64) error {
	return &protocol.Error{Status: http.StatusInsufficientStorage, Errno: protocol.ErrnoForbidden, Message: fmt.Sprintf(format, used, limit)}
}

func isOverQuota(err error) bool {
	var f *protocol.Error
	return errors.As(err, &f) && f.Status == http.StatusInsufficientStorage && f.Errno == protocol.ErrnoForbidden
}

// serverFailed tells a fault of the server from a refusal. A quota is a refusal, despite its 507.
func serverFailed(f *protocol.Error) bool {
	return f.Status >= http.StatusInternalServerError && f.Errno != protocol.ErrnoForbidden
}

// maxAccountBytes bounds the data and the permissions of an object that stands for a user. No quota
// counts these, and anybody may be able to create them.
const maxAccountBytes = 8 << 10

// checkSize refuses an object that is too large. An imported account may keep its size.
func (w *write) checkSize(op *fsm.Op) error {
	if limit := w.cfg.Current().Limits.RecordBytes; limit > 0 && len(op.Data) > limit {
		return protocol.TooLarge(fmt.Sprintf("Object of %d bytes: the limit quinto.limit_record_bytes is %d", len(op.Data), limit))
	}
	size := len(op.Data) + len(op.ACL)
	if w.Kind.User == nil || size <= max(maxAccountBytes, len(w.current.Data)+len(w.current.ACL)) {
		return nil
	}
	return protocol.TooLarge(fmt.Sprintf("Account of %d bytes with its permissions: the limit is %d", size, maxAccountBytes))
}

// showQuota adds the usage of a bucket or a collection to the answer of its GET, if that asks for it.
// The bucket's creator also sees his own.
func (c *call) showQuota(out *reply.Reply) error {
	if c.r.Query == "" {
		return nil
	}
	values, _ := url.ParseQuery(c.r.Query) // see checkParams
	switch value := values.Get(quotaParam); {
	case value != "" && value != "true" && value != "false":
		return protocol.Invalid(protocol.FieldError{Location: "querystring", Name: quotaParam, Description: "true or false is needed"})
	case value != "true" || !c.hasQuotas() || !c.view.CountsUsage():
		return nil
	}
	at := c.last().Path
	bucket, _ := fsm.Scopes(at)
	if may, err := c.May(c.who, "read", at); !may { // he may see the attributes, but not what is below
		return err
	}
	measures := []fsm.Measure{fsm.Bytes, fsm.Items, fsm.Stored}
	if at == bucket {
		measures = append(measures, fsm.History)
	}
	parts, creator, err := c.describeUsage(string(at), "", measures...)
	if err == nil && creator != "" && creator == c.who.User && c.who.Key == nil {
		var own []string
		own, _, err = c.describeUsage(creator, "user-", fsm.Stored, fsm.History, fsm.Items, fsm.Buckets)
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
