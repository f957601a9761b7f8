package signer

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"quinto/fsm"
	"quinto/plugins"
)

const (
	defaultResources = "/buckets/main-workspace -> /buckets/main-preview -> /buckets/main"
	reviewSetting    = "to_review_enabled"

	// The id of a source and these make the ids of its groups.
	editors, reviewers = "-editors", "-reviewers"
)

// resource is a line of signer.resources with its settings. It has only buckets, or only collections.
type resource struct {
	source, preview, destination fsm.Path // preview can be empty
	review                       bool
	backend                      backend
}

func (r resource) perBucket() bool { return r.source.Parent() == "" }

func (r resource) has(p fsm.Path) bool { return p == r.source || p == r.preview || p == r.destination }

// copies returns the preview, if there is one, and the destination.
func (r resource) copies() []fsm.Path {
	if r.preview == "" {
		return []fsm.Path{r.destination}
	}
	return []fsm.Path{r.preview, r.destination}
}

func (r resource) all() []fsm.Path { return append(r.copies(), r.source) }

func (r resource) group(suffix string) fsm.Path {
	return r.source.Parent().Child("groups").Child(r.source.ID() + suffix)
}

// pattern is a setting to_review_enabled whose name has regular expressions.
type pattern struct {
	bucket, collection *regexp.Regexp
	review             bool
}

// named returns the resource that has exactly this bucket or collection.
func (s *Signer) named(p fsm.Path) (resource, bool) {
	for _, r := range s.resources {
		if r.has(p) {
			return r, true
		}
	}
	return resource{}, false
}

// find returns the collections that a collection belongs to, in any role.
func (s *Signer) find(collection fsm.Path) (resource, bool) {
	if collection.Parent() == "" {
		return resource{}, false
	}
	if r, ok := s.named(collection); ok {
		return r, true
	}
	wide, ok := s.named(collection.Parent())
	if !ok {
		return wide, false
	}
	r := s.narrow(wide, collection.ID())
	_, superseded := s.named(r.source)
	return r, !superseded
}

// narrow returns the resource of one collection in the buckets of r.
func (s *Signer) narrow(r resource, id string) resource {
	for _, p := range []*fsm.Path{&r.source, &r.preview, &r.destination} {
		if *p != "" {
			*p = p.Child("collections").Child(id)
		}
	}
	if p := s.patternFor(r.source); p != nil {
		r.review = p.review
	}
	return r
}

func (s *Signer) patternFor(source fsm.Path) *pattern {
	for i, p := range s.patterns {
		if source.Parent() != "" && p.bucket.MatchString(source.Parent().ID()) && p.collection.MatchString(source.ID()) {
			return &s.patterns[i]
		}
	}
	return nil
}

// hasSource reports whether a source collection of r exists.
func (s *Signer) hasSource(state fsm.Reader, r resource) (found bool, err error) {
	if !r.perBucket() {
		o, err := state.Get(r.source)
		return o.Exists(), err
	}
	list := r.source.Child("collections")
	err = state.Scan(list, fsm.ScanOptions{Borrow: true}, func(o *fsm.Object) bool {
		_, own := s.named(o.Path)
		found = !own
		return !found
	})
	return found, errors.Join(err, state.RequireList(list))
}

// scopedSetting matches a setting of one bucket or collection.
var scopedSetting = regexp.MustCompile(`^signer\.([^.]+)(?:\.(.+))?\.(to_review_enabled|signer_backend|(?:ecdsa|autograph)\.\w+)$`)

// readResources reads signer.resources and the settings of each. A collection with settings of its own
// becomes a resource too.
func (s *Signer) readResources(settings *plugins.Settings) (err error) {
	if s.resources, err = parseResources(settings.Text("signer.resources", defaultResources)); err != nil {
		return fmt.Errorf("signer.resources: %w", err)
	}
	for _, name := range settings.Names {
		if m := scopedSetting.FindStringSubmatch(name); m != nil {
			if err := s.addScope(settings, name, m[1], m[2]); err != nil {
				return err
			}
		}
	}
	s.backends = map[backendSettings]backend{}
	for i := range s.resources {
		r := &s.resources[i]
		name := nearest(settings, r.source, reviewSetting)
		if r.review, err = settings.Flag(name, false); err != nil {
			return err
		}
		if p := s.patternFor(r.source); p != nil && name == nearest(settings, r.source.Parent(), reviewSetting) {
			r.review = p.review
		}
		if r.backend, err = s.backendFor(settings, r.source); err != nil {
			return err
		}
	}
	return s.checkVariables(settings.Variables)
}

// scopedVariable is scopedSetting for the environment.
var scopedVariable = regexp.MustCompile(`^SIGNER_(.+_)(TO_REVIEW_ENABLED|SIGNER_BACKEND|(?:ECDSA|AUTOGRAPH)_\w+)(?:_FILE)?$`)

// checkVariables refuses a variable for a collection that no setting names, because its id cannot be read
// from the variable. Otherwise it would be published without its review, or with another key.
func (s *Signer) checkVariables(names []string) error {
	spelled := strings.NewReplacer(".", "_", "-", "_")
	for _, name := range names {
		m := scopedVariable.FindStringSubmatch(name)
		if m == nil {
			continue
		}
		within, known := false, false
		for _, r := range s.resources {
			for _, scope := range scopes(r.source) {
				scope = strings.ToUpper(spelled.Replace(scope))
				within, known = within || r.perBucket() && strings.HasPrefix(m[1], scope), known || m[1] == scope
			}
		}
		if within && !known {
			return fmt.Errorf("%s in the environment: name this collection in signer.resources, or put the setting into the file", name)
		}
	}
	return nil
}

func (s *Signer) addScope(settings *plugins.Settings, name, bucket, collection string) error {
	if strings.Contains(name, "(") {
		var p pattern
		var errs [3]error
		p.bucket, errs[0] = regexp.Compile("^(?:" + bucket + ")$")
		p.collection, errs[1] = regexp.Compile("^(?:" + collection + ")$")
		p.review, errs[2] = settings.Flag(name, true)
		if collection == "" || !strings.HasSuffix(name, reviewSetting) {
			errs[2] = errors.New("only signer.BUCKET.COLLECTION." + reviewSetting + " can have a pattern")
		}
		if err := errors.Join(errs[:]...); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		s.patterns = append(s.patterns, p)
		return nil
	}
	source := fsm.Path("/buckets/" + bucket + "/collections/" + collection)
	if _, own := s.named(source); !own && validID.MatchString(collection) {
		if r, ok := s.find(source); ok && r.source == source {
			s.resources = append(s.resources, r)
		}
	}
	scope := strings.TrimSuffix(bucket+"."+collection, ".") + "."
	if !slices.ContainsFunc(s.resources, func(r resource) bool { return slices.Contains(scopes(r.source), scope) }) {
		s.log.Warn("a setting has no effect, because it names no source of signer.resources", "setting", name)
	}
	return nil
}

// scopes returns what can follow "signer." in the settings of a source, the nearest first.
func scopes(source fsm.Path) []string {
	if source.Parent() == "" {
		return []string{source.ID() + "."}
	}
	bucket := source.Parent().ID()
	return []string{bucket + "." + source.ID() + ".", bucket + "_" + source.ID() + ".", bucket + "."}
}

// nearest returns the full name of the setting that counts for a source.
func nearest(settings *plugins.Settings, source fsm.Path, name string) string {
	for _, scope := range scopes(source) {
		if settings.Text("signer."+scope+name, "") != "" {
			return "signer." + scope + name
		}
	}
	return "signer." + name
}

// parseResources reads signer.resources. Its errors have the words of the original.
func parseResources(lines string) (all []resource, err error) {
	for line := range strings.Lines(lines) {
		r, err := parseLine(line)
		if err != nil {
			return nil, fmt.Errorf("%w (in '%s')", err, strings.TrimSpace(line))
		}
		for _, other := range all {
			switch {
			case other.source == r.source:
				return nil, fmt.Errorf("cannot repeat resource (in '%s')", strings.TrimSpace(line))
			case other.destination == r.destination:
				return nil, fmt.Errorf("repeated destination URI %s", r.destination)
			case r.preview != "" && other.preview == r.preview:
				return nil, fmt.Errorf("repeated preview URI %s", r.preview)
			case slices.ContainsFunc(r.all(), other.has):
				return nil, errors.New("cannot repeat URIs across resources")
			}
		}
		all = append(all, r)
	}
	return all, nil
}

func parseLine(line string) (r resource, err error) {
	spaced := strings.NewReplacer(";", " ", "->", " ").Replace(line)
	uris := strings.Fields(spaced)
	to := []*fsm.Path{&r.source, &r.preview, &r.destination}
	switch {
	case spaced == line:
		return r, errors.New("not separated with '->'")
	case len(uris) == 2:
		to = slices.Delete(to, 1, 2)
	case len(uris) != 3:
		return r, errors.New("should be a pair or a triplet")
	}
	for i, uri := range uris {
		if *to[i], err = parseURI(uri); err != nil {
			return r, err
		}
		if to[i].Depth() != r.source.Depth() {
			return r, errors.New("cannot mix bucket and collection URIs")
		}
	}
	if r.source == r.destination || r.source == r.preview || r.preview == r.destination {
		return r, errors.New("cannot have same value for source, preview or destination")
	}
	return r, nil
}

var validID = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9_-]*$`)

// parseURI reads /buckets/b, /buckets/b/collections/c or b/c.
func parseURI(uri string) (fsm.Path, error) {
	parts := strings.Split(uri, "/")
	if len(parts) == 2 {
		parts = []string{"", "buckets", parts[0], "collections", parts[1]}
	}
	switch {
	case len(parts) != 3 && (len(parts) != 5 || parts[3] != "collections"), parts[0] != "", parts[1] != "buckets":
		return "", errors.New("should be a bucket or collection URI")
	case !validID.MatchString(parts[2]) || !validID.MatchString(parts[len(parts)-1]):
		return "", errors.New("bucket or collection id is invalid")
	}
	return fsm.Path(strings.Join(parts, "/")), nil
}
