package config

import "strings"

// The values of quinto.audit_log that are no folder.
const (
	AuditOff    = "off"
	AuditStderr = "stderr"
)

// Audit has the settings of the audit log.
type Audit struct {
	// To is a folder, AuditStderr or AuditOff. Empty: a folder in the data folder.
	To string
	// MaxBytes bounds all its files together.
	MaxBytes int64
	// Days is how long a line is kept at most.
	Days int
}

// auditPlace wants a slash, so that "false" or "stdout" does not become a folder.
func auditPlace(text string) (string, bool) {
	return "`stderr`, `off`, or the path of a folder with a `/`", text == "" || text == AuditOff || text == AuditStderr || strings.ContainsAny(text, `/\`)
}

func auditSettings() []Setting {
	return []Setting{
		{Name: "quinto.audit_log", check: auditPlace, field: func(c *Config) any { return &c.Audit.To },
			Doc: "Where the [audit log](audit-log.md) goes: a folder that no other node uses, `stderr` or `off`. Empty: the folder `audit` in the data folder."},
		{Name: "quinto.audit_log_max_bytes", Default: "536870912", Min: 16 * mib, Max: 1024 * gib, field: func(c *Config) any { return &c.Audit.MaxBytes },
			Doc: "Size of all files of the audit log together."},
		{Name: "quinto.audit_log_days", Default: "90", Min: 1, Max: 3660, field: func(c *Config) any { return &c.Audit.Days },
			Doc: "Lines of the audit log are deleted after this many days. They have names and addresses of users, also of erased ones."},
	}
}
