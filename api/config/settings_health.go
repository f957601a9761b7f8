package config

import "time"

// Health says when the cluster raises an alarm or reacts to a fault.
type Health struct {
	// StallTimeout is how long a leader's disk may hang before the leader steps down.
	StallTimeout time.Duration
	// StallExit is how long a disk may hang before the process exits.
	StallExit time.Duration
	// StuckAfter is how long a follower may answer without getting entries.
	StuckAfter time.Duration
	// ClockWarn is the difference between two clocks that raises an alarm.
	ClockWarn time.Duration
	// ClockMax is the difference from most other clocks at which a node does not lead.
	ClockMax time.Duration
	// MinFreeBytes is the minimum free space on the disk. Below it, writes are refused.
	MinFreeBytes int64
	// RemoveDead lets the leader remove members that have been silent for DeadAfter, as long as
	// MinVoters voters are left.
	RemoveDead bool
	DeadAfter  time.Duration
	MinVoters  int
	// LostAfter is how long a member must be silent before an empty node may take its place. 0:
	// never.
	LostAfter time.Duration
}

func healthSettings() []Setting {
	seconds := func(name, initial string, least int64, doc string, field func(c *Config) any) Setting {
		return Setting{Name: "quinto." + name, Default: initial, Min: least, Max: 30 * 24 * 3600, Unit: time.Second, Doc: doc, field: field}
	}
	return []Setting{
		seconds("stall_timeout_seconds", "4", 1, "A leader whose disk hangs for this long steps down, so that the others elect a new one. A follower gives up a snapshot if nothing arrives for this long.", func(c *Config) any { return &c.Health.StallTimeout }),
		seconds("stall_exit_seconds", "60", 2, "A node whose disk hangs for this long exits. Must be more than `quinto.stall_timeout_seconds`.", func(c *Config) any { return &c.Health.StallExit }),
		seconds("stuck_after_seconds", "10", 1, "Raise an alarm if a follower answers but gets no entries for this long.", func(c *Config) any { return &c.Health.StuckAfter }),
		seconds("clock_warn_seconds", "5", 1, "Raise an alarm if the clocks of two nodes differ by more than this.", func(c *Config) any { return &c.Health.ClockWarn }),
		seconds("clock_max_seconds", "60", 1, "A node does not lead if its clock differs by more than this from the clocks of most voters.", func(c *Config) any { return &c.Health.ClockMax }),
		{Name: "quinto.min_free_bytes", Default: "67108864", Min: mib, Max: 1024 * gib, Doc: "Minimum free space on the disk; below that, writes are 507.", field: func(c *Config) any { return &c.Health.MinFreeBytes }},
		{Name: "quinto.autopilot_remove_dead", Default: "false", Doc: "Let the leader remove members that have been silent for too long, one at a time.", field: func(c *Config) any { return &c.Health.RemoveDead }},
		seconds("autopilot_dead_after_seconds", "86400", 60, "How long a member must be silent before it is removed.", func(c *Config) any { return &c.Health.DeadAfter }),
		{Name: "quinto.autopilot_min_voters", Default: "3", Min: 3, Max: 16, Doc: "Minimum number of voters that must be left after the removal.", field: func(c *Config) any { return &c.Health.MinVoters }},
		{Name: "quinto.replace_lost_after_seconds", Default: "10", Max: 30 * 24 * 3600, Unit: time.Second, Doc: "A machine that comes back with an empty disk, under its old name or address, gets its old place if the old member has been silent for this long. 0: only after `quinto cluster replace`.",
			field: func(c *Config) any { return &c.Health.LostAfter }},
	}
}
