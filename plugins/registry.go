package plugins

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"strings"
)

// ErrUnknownModule is returned by Registry.Load for a name that no plugin has registered.
var ErrUnknownModule = errors.New("unknown plugin")

// Module is what a plugin registers.
type Module struct {
	Name string     // its name in the configuration, such as "quinto.webhook"
	New  func() any // returns a new plugin, not yet set up
	// PartOf, if not empty, is a name for includes that stands for all modules that have it here.
	PartOf string
	// Policy means that Name is a class for multiauth.policy.<name>.use, and not a name for
	// includes. New must then return an Authenticator.
	Policy bool
	// Settings are the settings of [app:main] that the module reads with Settings.Lookup. Several
	// modules may declare the same one.
	Settings []Setting
	// Exposure says what strangers can do if includes or a policy names the module. The operator of
	// a node that others can reach is warned of it. s only has Name, Use and Lookup. Nil: nothing.
	Exposure func(s *Settings) Exposure
	// Auto reports whether the settings turn the module on without a line in includes. Nil: never.
	Auto func(s *Settings) bool
}

// Settings is the configuration of one plugin. For a listener, it has the values of
// event_listeners.<name>.
type Settings struct {
	Name      string            // unique, chosen by the operator
	Use       string            // Module.Name
	Actions   []string          // create, update, delete, read
	Resources []string          // names of kinds; empty: all
	URL       string            // receiver
	Secret    string            // must never be logged
	Params    map[string]string // all other settings
	Log       *slog.Logger      // never nil in Provision
	// Lookup finds any setting of [app:main] by its name without "kinto.", from the file or the
	// environment. It is never nil in Provision. The methods Text, List, Flag and Number use it.
	Lookup func(name string) (text string, ok bool)
	// Names are the names of the settings that are given, sorted. Lookup may find more in the
	// environment.
	Names []string
	// Variables are the names of the environment's variables, without a leading KINTO_, sorted.
	// They have lost their case, and have "_" for "." and "-", so only a known name can be found in them.
	Variables []string
	// Principals are all principals to which a setting named …_principals gives rights.
	Principals []string
	// AdminOrigins are the origins of the admin page, from the settings. Trust these, and never
	// RouteRequest.Base, whose host the client chooses.
	AdminOrigins []string
	// ReadOnly means that the server accepts no writes.
	ReadOnly bool
	// Trial means that the settings are for trying quinto out, and that they name no way for other
	// machines to reach the node.
	Trial bool
	// Local means that the settings name no way for other machines to reach the node.
	Local bool
}

// Provisioner is a plugin that needs its settings before it is used.
type Provisioner interface {
	// Provision reads and checks the settings. An error stops the start. It must not start
	// goroutines or open connections: that happens with the first use.
	Provision(ctx context.Context, s Settings) error
}

// Registry holds modules by name.
type Registry struct {
	modules map[string]Module
}

// registered only has what the init functions of plugins register.
var registered = NewRegistry()

// Register adds a module to the program. Call it from init. It panics on an empty or duplicate
// name, because such a binary must not start.
func Register(m Module) { registered.Add(m) }

// Registered returns a copy of the registry with the modules of all init functions.
func Registered() *Registry { return &Registry{modules: maps.Clone(registered.modules)} }

// NewRegistry returns an empty registry.
func NewRegistry() *Registry { return &Registry{modules: map[string]Module{}} }

// Add adds a module. It panics like Register.
func (r *Registry) Add(m Module) {
	switch _, taken := r.modules[m.Name]; {
	case m.Name == "" || m.New == nil:
		panic(fmt.Sprintf("plugins: module %q without name or constructor", m.Name))
	case taken:
		panic(fmt.Sprintf("plugins: module %q is registered twice", m.Name))
	}
	r.modules[m.Name] = m
}

// Names returns the names of the modules, sorted.
func (r *Registry) Names() []string { return slices.Sorted(maps.Keys(r.modules)) }

// Modules returns the modules, sorted by name.
func (r *Registry) Modules() (all []Module) {
	for _, name := range r.Names() {
		all = append(all, r.modules[name])
	}
	return all
}

// Plugins returns the names of the modules that are no classes of policies, sorted.
func (r *Registry) Plugins() []string {
	return slices.DeleteFunc(r.Names(), func(name string) bool { return r.modules[name].Policy })
}

// Load creates the plugin that s.Use names, and sets it up. The error is ErrUnknownModule if
// there is none, or otherwise that of Provision.
func (r *Registry) Load(ctx context.Context, s Settings) (any, error) {
	m, ok := r.modules[s.Use]
	if !ok {
		return nil, fmt.Errorf("%w %q of %q; there are: %s", ErrUnknownModule, s.Use, s.Name, strings.Join(r.Names(), ", "))
	}
	if s.Log == nil {
		s.Log = slog.New(slog.DiscardHandler)
	}
	if s.Lookup == nil {
		s.Lookup = func(string) (string, bool) { return "", false }
	}
	p := m.New()
	if x, ok := p.(Provisioner); ok {
		if err := x.Provision(ctx, s); err != nil {
			return nil, errors.Join(fmt.Errorf("%w (plugin %q)", err, s.Name), closePlugin(p))
		}
	}
	return p, nil
}

// Set has the plugins of one node by their interfaces, in the order of the configuration.
type Set struct {
	BeforeCommit   []BeforeCommit
	Notifiers      []Notifier
	Declarers      []Declarer
	Declarations   []DeclarationReader
	Observers      []Observer
	Authenticators []Authenticator
	Kinds          []KindProvider
	Routes         []RouteProvider
	Capabilities   []CapabilityProvider
	Aliases        []Alias
	Metrics        []Metrics
	Redactors      []RedactorProvider
	LeaderTasks    []LeaderTask
	Erasers        []Eraser
	Commands       []CommandProvider
	all            []any
}

// Open loads the plugins for all settings. After an error, it closes those that were already
// loaded.
func (r *Registry) Open(ctx context.Context, settings []Settings) (*Set, error) {
	set := &Set{}
	for _, s := range settings {
		p, err := r.Load(ctx, s)
		if err == nil && !set.Add(p) {
			err = errors.Join(fmt.Errorf("plugin %q: %q implements none of the interfaces of package plugins", s.Name, s.Use), closePlugin(p))
		}
		if err != nil {
			return nil, errors.Join(err, set.Close())
		}
	}
	return set, nil
}

// Add adds p to the lists of all interfaces that it implements, and reports whether there is
// one.
func (s *Set) Add(p any) bool {
	found := appendIf(&s.BeforeCommit, p)
	if _, first := p.(RedactorProvider); first && found {
		last := len(s.BeforeCommit) - 1
		s.BeforeCommit = append([]BeforeCommit{s.BeforeCommit[last]}, s.BeforeCommit[:last]...)
	}
	found = appendIf(&s.Declarers, p) || found
	found = appendIf(&s.Declarations, p) || found
	found = appendIf(&s.Notifiers, p) || found
	found = appendIf(&s.Observers, p) || found
	found = appendIf(&s.Authenticators, p) || found
	found = appendIf(&s.Kinds, p) || found
	found = appendIf(&s.Routes, p) || found
	found = appendIf(&s.Capabilities, p) || found
	found = appendIf(&s.Aliases, p) || found
	found = appendIf(&s.Metrics, p) || found
	found = appendIf(&s.Redactors, p) || found
	found = appendIf(&s.LeaderTasks, p) || found
	found = appendIf(&s.Erasers, p) || found
	found = appendIf(&s.Commands, p) || found
	if found {
		s.all = append(s.all, p)
	}
	return found
}

func appendIf[T any](list *[]T, p any) bool {
	x, ok := p.(T)
	if ok {
		*list = append(*list, x)
	}
	return ok
}

// Close closes the plugins that have a Close method, in reverse order. Close the dispatcher
// first.
func (s *Set) Close() error {
	var errs []error
	for _, p := range slices.Backward(s.all) {
		errs = append(errs, closePlugin(p))
	}
	s.all = nil
	return errors.Join(errs...)
}

func closePlugin(p any) error {
	if c, ok := p.(io.Closer); ok {
		return c.Close()
	}
	return nil
}
