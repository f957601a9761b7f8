package config

import "time"

// Backup says when and where archives of the state are made.
type Backup struct {
	// To is a folder or s3://bucket/prefix. Empty: there are no scheduled archives.
	To string
	// Recipients are the public keys to which archives are encrypted. Empty: they are not.
	Recipients []string
	// Every is the time from one archive to the next.
	Every time.Duration
	// Node is the name of the node that makes them. Empty: the leader.
	Node string
	// Keep is the minimum number of archives to keep.
	Keep int
	// KeepAge keeps all archives that are younger. 0: only their number counts.
	KeepAge time.Duration
	// BytesPerSecond limits how fast the state is read. 0: no limit.
	BytesPerSecond int64
	// ArchiveLog also archives the log, in segments, so that any moment can be restored.
	ArchiveLog bool
	// SegmentEvery and SegmentBytes say when a segment is closed, whichever comes first.
	SegmentEvery time.Duration
	SegmentBytes int64
	// HoldBytes is about how much of the log each node keeps while segments cannot be written.
	HoldBytes int64
	// S3Endpoint is the URL of an S3 server other than Amazon's.
	S3Endpoint string
	// S3Region is the region of the bucket.
	S3Region string
}

// S3Keys are the credentials for archives and attachments in S3. Empty: the machine has others.
type S3Keys struct{ AccessKey, SecretKey, SessionToken string }

func backupSettings() []Setting {
	return []Setting{
		{Name: "quinto.backup_to", Doc: "Folder or `s3://bucket/prefix` for scheduled archives. Empty: none are made.", field: func(c *Config) any { return &c.Backup.To }},
		{Name: RecipientsSetting, Doc: "Public keys (`age1…`) to which all archives, their log and their files are [encrypted](../how-to/backup.md#encrypt-the-archives). Empty: they are not encrypted.", field: func(c *Config) any { return &c.Backup.Recipients }},
		{Name: "quinto.backup_interval_seconds", Default: "86400", Min: 1, Max: 366 * 24 * 3600, Unit: time.Second, Doc: "Time between two archives.", field: func(c *Config) any { return &c.Backup.Every }},
		{Name: "quinto.backup_node", Doc: "Name of the node that makes the archives. Empty: the leader. Name a node if the folder is not shared by all nodes.", field: func(c *Config) any { return &c.Backup.Node }},
		{Name: "quinto.backup_keep", Default: "7", Min: 1, Max: 100_000, Doc: "Minimum number of archives of this cluster to keep.", field: func(c *Config) any { return &c.Backup.Keep }},
		{Name: "quinto.backup_keep_days", Default: "0", Max: 36500, Unit: 24 * time.Hour, Doc: "Keep all archives that are younger than this. 0: only their number counts.", field: func(c *Config) any { return &c.Backup.KeepAge }},
		{Name: "quinto.backup_bytes_per_second", Default: "67108864", Max: 100 * gib, Doc: "Maximum speed of reading the state for an archive, also for `quinto backup`. 0: no limit.", field: func(c *Config) any { return &c.Backup.BytesPerSecond }},
		{Name: "quinto.archive_log", Default: "false", Doc: "Also archive the log, in segments next to the archives in `quinto.backup_to`, so that you can restore any moment.", field: func(c *Config) any { return &c.Backup.ArchiveLog }},
		{Name: "quinto.archive_segment_seconds", Default: "60", Min: 1, Max: 24 * 3600, Unit: time.Second, Doc: "Close a segment when its first entry is this old.", field: func(c *Config) any { return &c.Backup.SegmentEvery }},
		{Name: "quinto.archive_segment_bytes", Default: "16777216", Min: 64 << 10, Max: 256 << 20, Doc: "Close a segment when it has this size.", field: func(c *Config) any { return &c.Backup.SegmentBytes }},
		{Name: "quinto.archive_hold_bytes", Default: "536870912", Max: 100 * gib, Doc: "About how much of the log each node keeps on its disk while segments cannot be written. Above that there is a gap, and a new archive is made.", field: func(c *Config) any { return &c.Backup.HoldBytes }},
		{Name: "quinto.backup_s3_endpoint", Doc: "URL of an S3 server other than Amazon's. The name of the bucket is then part of the path.", field: func(c *Config) any { return &c.Backup.S3Endpoint }},
		{Name: "quinto.backup_s3_region", Doc: "Region of the bucket. Empty: the server is asked.", field: func(c *Config) any { return &c.Backup.S3Region }},
		// With these names, their variables are the ones that all programs for S3 use.
		{Name: "aws_access_key_id", Secret: true, Doc: "Access key for archives and attachments in S3. Empty: the key in `~/.aws/credentials`, or the machine's role.", field: func(c *Config) any { return &c.S3.AccessKey }},
		{Name: "aws_secret_access_key", Secret: true, Doc: "The secret of that key.", field: func(c *Config) any { return &c.S3.SecretKey }},
		{Name: "aws_session_token", Secret: true, Doc: "The token of that key, if it is a temporary one.", field: func(c *Config) any { return &c.S3.SessionToken }},
	}
}
