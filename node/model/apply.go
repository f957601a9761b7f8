package model

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"

	"quinto/api/kinds"
	"quinto/fsm/canon"
)

// Buckets returns the ids that patterns stand for, sorted. One with * or ? matches the buckets that the
// user can read, and must match one. Any other is an id, which need not exist.
func Buckets(ctx context.Context, s Server, patterns []string) (ids []string, _ error) {
	for _, pattern := range patterns {
		if kinds.ValidName(pattern) {
			ids = append(ids, pattern)
			continue
		}
		all, err := s.ids(ctx, "/buckets")
		if err != nil {
			return nil, err
		}
		all = slices.DeleteFunc(all, func(id string) bool { ok, _ := path.Match(pattern, id); return !ok })
		if ids = append(ids, all...); len(all) == 0 {
			return nil, fmt.Errorf("no bucket matches %q", pattern)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(ids))), nil
}

func refusedWith(err error, statuses ...int) bool {
	r, ok := errors.AsType[*refusal](err)
	return ok && slices.Contains(statuses, r.status)
}

// Apply gives a bucket the model in one transaction, and writes the differences to out. It deletes no
// object. With dry, the server checks the transaction, and nothing changes.
func (m *Model) Apply(ctx context.Context, s Server, id string, dry bool, out io.Writer) error {
	bucket := "/buckets/" + id
	self, err := m.greet(ctx, s)
	if err != nil {
		return err
	}
	kept := []string{self} // the server makes him a writer of what he creates
	var parts []part
	var above Permissions // of the bucket
	var adopted []string
	for _, o := range m.objects() {
		old, err := s.get(ctx, bucket+o.path)
		if err != nil && !refusedWith(err, http.StatusNotFound, http.StatusForbidden) { // a missing bucket gives 403
			return err
		}
		if o.path == "" {
			kept, above = append(kept, owners(old.permissions)...), old.permissions
		}
		now := stored{data: o.dataOver(old.data), permissions: o.permissionsOver(old.permissions, bucket, kept)}
		lines := slices.Concat(diffData("data", old.data, now.data), diffPermissions(old.permissions, now.permissions))
		notes, err := o.adopt(old, now, above)
		if adopted = append(adopted, notes...); err != nil {
			return fmt.Errorf("%s: %w", id, err)
		}
		verb, header := "change", map[string]string{"If-Match": fmt.Sprintf(`"%d"`, old.modified)}
		if old.modified == 0 {
			verb, header = "create", map[string]string{"If-None-Match": "*"}
		} else if lines == nil {
			continue
		} else {
			warnings, err := o.warnings(ctx, s, bucket, old.data, now.data)
			if lines = append(lines, warnings...); err != nil {
				return err
			}
		}
		fmt.Fprintf(out, "%s: %s %s\n", id, verb, o.name())
		for _, line := range append(lines, m.doubts(canon.Value(o.Data))...) {
			fmt.Fprintf(out, "  %s\n", printable(line))
		}
		parts = append(parts, part{http.MethodPut, bucket + o.path, header, map[string]any{"data": json.RawMessage(now.data), "permissions": now.permissions}})
	}
	result := "up to date"
	if parts != nil {
		for _, line := range adopted {
			fmt.Fprintf(out, "%s: ! %s\n", id, printable(line))
		}
		if err := s.transactInAnyOrder(ctx, parts, dry); err != nil {
			return err
		}
		result = fmt.Sprintf(map[bool]string{true: "%d to write", false: "%d written"}[dry], len(parts))
	}
	if others := slices.DeleteFunc(kept, func(p string) bool { return p == self || slices.Contains(m.Bucket["write"], p) }); len(others) > 0 {
		result += "; its owners stay: " + printable(strings.Join(others, ", "))
	}
	_, err = fmt.Fprintf(out, "%s: %s\n", id, result)
	return err
}

// adopt returns warnings about an object that somebody else may have planted for the model to trust. It
// refuses one that looks so. Its writers prove nothing, because its creator may have erased himself.
func (o *object) adopt(old, now stored, bucket Permissions) ([]string, error) {
	right, content, writers := "collection:create", "its records", owners(old.permissions)
	isGroup := strings.HasPrefix(o.path, "/groups/")
	if isGroup {
		right, content, writers = "group:create", fmt.Sprintf("its members %.300s", []byte(old.data.Members()["members"])), old.permissions["write"]
	}
	open := len(bucket[right]) > 0
	foreign := slices.ContainsFunc(writers, func(p string) bool { return !slices.Contains(now.permissions["write"], p) })
	switch {
	case o.path == "" || old.modified == 0 || !open && !foreign:
		return nil, nil
	case open && foreign:
		return nil, fmt.Errorf("%s: one of %q has chosen %s: delete it, or take their right to write it away", o.name(), writers, printable(content))
	}
	return []string{fmt.Sprintf("%s: somebody else may have chosen %s", o.name(), content)}, nil
}

// greet returns the id of the user. It refuses a server that would store the model's schemas, and ignore them.
func (m *Model) greet(ctx context.Context, s Server) (string, error) {
	root, _, err := s.call(ctx, Request{Method: http.MethodGet, Path: "/"})
	_, checks := root.GetPath("capabilities", "schema")
	for _, o := range m.objects() {
		for name := range canon.Value(o.Data).Each {
			if strings.HasSuffix(name, "schema") && !checks && err == nil {
				err = errors.New("the server would not check the schemas: set kinto.experimental_collection_schema_validation = true")
			}
		}
	}
	user, _ := root.GetPath("user", "id")
	id, _ := user.String()
	return id, err
}

// dataOver returns the data that an object gets in place of old.
func (o *object) dataOver(old canon.Value) canon.Value {
	if strings.HasPrefix(o.path, "/groups/") {
		return old
	}
	data := old
	for _, name := range managed {
		data = canon.Delete(data, name)
	}
	for name, value := range canon.Value(o.Data).Each {
		data = canon.Set(data, name, value)
	}
	for _, key := range []string{"webhooks", "encrypted"} { // these belong to one server, and to its clients
		declared, has := data.Get("quinto")
		if !has {
			declared = canon.Value("{}")
		}
		if v, had := old.GetPath("quinto", key); had && declared.Kind() == canon.Object && declared.Members()[key] == nil {
			data = canon.Set(data, "quinto", canon.Set(declared, key, v))
		}
	}
	return data
}

// permissionsOver returns the permissions that an object gets in place of old. kept stay writers.
func (o *object) permissionsOver(old Permissions, bucket string, kept []string) Permissions {
	all := Permissions{"write": {}} // without any, a PUT would keep the old ones
	for _, p := range old["write"] {
		if slices.Contains(kept, p) {
			all["write"] = append(all["write"], p)
		}
	}
	for name, principals := range o.Permissions {
		for _, p := range principals {
			if group, ok := strings.CutPrefix(p, "@"); ok {
				p = bucket + "/groups/" + group
			}
			all[name] = append(all[name], p)
		}
	}
	return all
}

// diffData returns a line for each value that goes, and for each that comes.
func diffData(place string, old, now canon.Value) (lines []string) {
	switch {
	case old != nil && now != nil && canon.Equal(old, now):
	case (old == nil || old.Kind() == canon.Object) && (now == nil || now.Kind() == canon.Object) && old.Len()+now.Len() > 0:
		before, after := old.Members(), now.Members()
		names := slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(after))
		for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
			lines = append(lines, diffData(place+"."+name, before[name], after[name])...)
		}
	case (old == nil || old.Kind() == canon.Array) && now.Kind() == canon.Array && strings.HasPrefix(string(now), "[{"):
		before, after := slices.Collect(old.Elements), slices.Collect(now.Elements)
		for i := range max(len(before), len(after)) {
			before, after = append(before, nil), append(after, nil)
			lines = append(lines, diffData(fmt.Sprint(place, ".", i), before[i], after[i])...)
		}
	default:
		for i, v := range []canon.Value{old, now} {
			if v != nil && strings.HasPrefix(place, "data.quinto.webhooks") {
				v = canon.Value("(not shown)")
			}
			if v != nil {
				lines = append(lines, fmt.Sprintf("%c %s: %s", "-+"[i], place, []byte(v)))
			}
		}
	}
	return lines
}

func diffPermissions(old, now Permissions) (lines []string) {
	for i, sides := range [][2]Permissions{{old, now}, {now, old}} {
		for _, name := range slices.Sorted(maps.Keys(sides[0])) {
			for _, p := range sides[0][name] {
				if !slices.Contains(sides[1][name], p) {
					lines = append(lines, fmt.Sprintf("%c permissions.%s: %s", "-+"[i], name, p))
				}
			}
		}
	}
	return lines
}

// part is a request of a batch.
type part struct {
	Method  string            `json:"method"`
	Path    string            `json:"path"`
	Headers map[string]string `json:"headers,omitempty"`
	Body    any               `json:"body,omitempty"`
}

// transactInAnyOrder moves a collection whose references are refused to the end, because they can depend on
// the change of another one.
func (s Server) transactInAnyOrder(ctx context.Context, parts []part, dry bool) (err error) {
	for range 2 * len(parts) {
		err = s.transact(ctx, parts, dry)
		r, refused := errors.AsType[*refusal](err)
		i := slices.IndexFunc(parts, func(p part) bool {
			return refused && p.Path == r.path && strings.Contains(string(r.body), `"data.quinto.refs"`)
		})
		if i < 0 || i == len(parts)-1 {
			break
		}
		parts = slices.Concat(parts[:i], parts[i+1:], parts[i:i+1])
	}
	return err
}

// transact does all parts or none. With dry, a last part fails, so the server only checks the others.
func (s Server) transact(ctx context.Context, parts []part, dry bool) error {
	all := parts
	if dry {
		all = append(slices.Clip(parts), part{Method: http.MethodGet, Path: parts[0].Path + "/dry-run"})
	}
	body, err := json.Marshal(map[string]any{"transaction": true, "requests": all})
	if err != nil {
		return err
	}
	_, _, err = s.call(ctx, Request{http.MethodPost, "/batch", body})
	whole, refused := errors.AsType[*refusal](err)
	switch {
	case err == nil:
		return nil
	case !dry && (!refused || whole.status >= http.StatusInternalServerError && whole.status != http.StatusInsufficientStorage):
		return fmt.Errorf("the outcome is unknown, so run it again: %w", err)
	case !refused:
		return err
	}
	answers, _ := whole.body.Get("responses")
	for i, answer := range slices.Collect(answers.Elements) {
		if status, _ := answer.Get("status"); string(status) == "424" {
			continue
		} else if i >= len(parts) {
			return nil
		}
		whole.path = parts[i].Path
		whole.body, _ = answer.Get("body")
		return fmt.Errorf("nothing was written: %w", whole)
	}
	return fmt.Errorf("nothing was written: %w (the transaction has %d requests: see kinto.batch_max_requests)", whole, len(all))
}
