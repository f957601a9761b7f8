package membership

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"quinto/cluster/transport"
)

// A machine that lost its disk comes back with an empty folder under its old name. The member that
// it was has forgotten its votes and the entries that it had acknowledged. So the leader
// permanently removes that member, and the empty node joins like any new one.

// replaceLost makes room for the empty node r: if the folder of the member with its name is lost,
// it removes that member. It reports whether the name is free afterwards. If another member used
// r's address before, r is refused: addresses get reused, and that member may come back at a new
// one.
func (m *Manager) replaceLost(ctx context.Context, r *JoinRequest) (free bool, err error) {
	for _, s := range m.Servers() {
		if string(s.ID) != r.Name {
			if withoutName(string(s.Address)) == r.Addr {
				return false, fmt.Errorf("%w: %q used this address before; if its folder is lost, run `quinto cluster replace %s`", transport.ErrRefused, s.ID, s.ID)
			}
			continue
		}
		if err := m.checkLost(ctx, s); err != nil {
			kind := ErrNameTaken // final
			if errors.Is(err, errNotYet) {
				kind = transport.ErrRefused // can change
			}
			return false, fmt.Errorf("%w: %w", kind, err)
		}
		if err := m.settle(ctx); err != nil {
			return false, err
		}
		if _, err := m.removeMember(ctx, &Change{Action: ActionReplace, Name: string(s.ID)}); err != nil {
			return false, err
		}
		m.log.Warn("a member lost its folder, and is replaced", "member", s.ID, "by", r.Name, "address", r.Addr)
	}
	v, err := m.fsm.View()
	if err != nil {
		return false, err
	}
	defer v.Close()
	known, err := v.Setting(nodeSetting + r.Name)
	if err != nil || known == nil {
		return err == nil, err
	}
	lost, err := v.Setting(lostSetting + r.Name)
	if err != nil || string(lost) == string(known) {
		return err == nil, err
	}
	// A leader that failed may have recorded a folder without admitting it.
	gone, err := v.Setting(removedSetting + string(known))
	return gone == nil, err
}

// errNotYet means that the member may still have its folder, or that it cannot be replaced at the
// moment.
var errNotYet = errors.New("try again later")

// checkLost returns nil if s has certainly lost its folder and can be replaced now.
func (m *Manager) checkLost(ctx context.Context, s raft.Server) error {
	name := string(s.ID)
	id, err := m.KnownID(name)
	switch {
	case err != nil || id == "":
		return errors.Join(fmt.Errorf("%w: the id behind %q is not known yet", errNotYet, name), err)
	case name == m.name:
		return fmt.Errorf("%q is the leader", name)
	case m.cfg.LostAfter == 0:
		return fmt.Errorf("the cluster knows %q with another folder; if that is lost, run `quinto cluster replace %s`, otherwise use a new name", name, name)
	}
	if addr := m.answers(ctx, s); addr != "" {
		return fmt.Errorf("%q answers at %s", name, addr)
	}
	if m.monitor.Silent(name) < m.cfg.LostAfter {
		return fmt.Errorf("%w: %q can be replaced once it has been silent for %s", errNotYet, name, m.cfg.LostAfter)
	}
	for _, o := range m.Servers() {
		if o.Suffrage != raft.Voter && o.ID != s.ID && !m.Demoted(string(o.ID)) && m.monitor.Status(string(o.ID)) != nil {
			return fmt.Errorf("%w: %q is still catching up, and members are replaced one at a time", errNotYet, o.ID)
		}
	}
	return nil
}

// replaceMember removes a member whose folder is lost, and frees its name.
func (m *Manager) replaceMember(ctx context.Context, c *Change) (string, error) {
	if s, err := m.Find(c.Name); err == nil && !c.Force {
		if addr := m.answers(ctx, s); addr != "" {
			return "", fmt.Errorf("%w: %q answers at %s: its folder is not lost", transport.ErrRefused, c.Name, addr)
		}
	}
	done, err := m.removeMember(ctx, c)
	if err != nil {
		return "", err
	}
	return done + fmt.Sprintf("; an empty node can now join as %s", c.Name), nil
}

// answers returns the address at which s answers, or "" if it does not.
func (m *Manager) answers(ctx context.Context, s raft.Server) string {
	name := string(s.ID)
	for _, addr := range []string{withoutName(string(s.Address)), m.PeerAddr(name, string(s.Address))} {
		if _, err := m.monitor.AskMember(ctx, name, addr); err == nil {
			return addr
		}
	}
	return ""
}
