package config

import (
	"slices"
	"strings"
	"time"
)

// AttachmentPlugin is the name in `includes` that turns attachments on.
const AttachmentPlugin = "kinto_attachment"

// Attachments are quinto's own settings for files on records. The plugin reads Kinto's.
type Attachments struct {
	// Access says who may download a file: "public" or "record".
	Access string
	// MaxBytes bounds one file.
	MaxBytes int64
	// LogBytes is the size up to which the file of a form is kept in the state. 0: none is.
	LogBytes int
	// UserBytes and BucketBytes bound all files of a user and of a bucket. 0: no limit.
	UserBytes, BucketBytes int64
	// Uploads and UserUploads bound the uploads that a node receives at a time: all, and one user's.
	Uploads, UserUploads int
	// BusyBytes bounds uploads while there are many writes: bytes a second for each processor. 0: no limit.
	BusyBytes int64
	// CacheControl is the header of a download. Empty: the port chooses it.
	CacheControl string
	// LinkTime is how long a signed link works at least.
	LinkTime time.Duration
	// Store is s3://BUCKET/PREFIX, at the server S3Endpoint in S3Region. Empty: the nodes keep the files.
	Store, S3Endpoint, S3Region string
	// GoneFor is how long a file that nothing names stays on the disk.
	GoneFor time.Duration
	// SweepEvery is the time between searches for such files.
	SweepEvery time.Duration
}

// Public reports whether everybody who knows the location of a file may download it.
func (a *Attachments) Public() bool { return a.Access == "public" }

// HasAttachments reports whether attachments are on.
func (c *Config) HasAttachments() bool { return slices.Contains(c.Includes, AttachmentPlugin) }

func s3OrEmpty(text string) (string, bool) {
	return "s3://BUCKET/PREFIX, or empty", text == "" || strings.HasPrefix(text, "s3://")
}

func attachmentSettings() []Setting {
	const tib = 1024 * gib
	return []Setting{
		{Name: AccessSetting, Default: "public", check: oneOf("public", "record"), Doc: "With `public`, everybody who knows the location of a file may download it. With `record`, a user must be allowed to read its record.",
			field: func(c *Config) any { return &c.Attachments.Access }},
		{Name: "quinto.attachments_max_bytes", Default: "1073741824", Min: 1, Max: tib, Doc: "Maximum size of a file; above that, 413.",
			field: func(c *Config) any { return &c.Attachments.MaxBytes }},
		{Name: "quinto.attachments_log_bytes", Default: "16384", Max: 64 << 10, Doc: "A file of up to this size that comes with a form travels in the log and is kept in the database, which is several times as fast. 0: none does. With `quinto.attachments_store`, all new files go there.",
			field: func(c *Config) any { return &c.Attachments.LogBytes }},
		{Name: "quinto.attachments_user_bytes", Default: "0", Max: 1024 * tib, Doc: "Maximum size of all files that one user has uploaded; above that, 413. Anonymous users count as one. 0: no limit.",
			field: func(c *Config) any { return &c.Attachments.UserBytes }},
		{Name: "quinto.attachments_bucket_bytes", Default: "0", Max: 1024 * tib, Doc: "Maximum size of all files in one bucket; above that, 413. 0: no limit.",
			field: func(c *Config) any { return &c.Attachments.BucketBytes }},
		{Name: "quinto.attachments_uploads", Default: "128", Min: 1, Max: 1024, Doc: "Maximum number of uploads that a node receives at a time.",
			field: func(c *Config) any { return &c.Attachments.Uploads }},
		{Name: "quinto.attachments_user_uploads", Default: "16", Min: 1, Max: 1024, Doc: "Maximum number of uploads that a node receives from one user at a time. Further ones wait.",
			field: func(c *Config) any { return &c.Attachments.UserUploads }},
		{Name: "quinto.attachments_busy_bytes_per_second", Default: "524288", Max: 1 << 40, Doc: "How fast a node receives large files while it is busy with writes, for each of its processors. 0: uploads never wait for writes.",
			field: func(c *Config) any { return &c.Attachments.BusyBytes }},
		{Name: "quinto.attachments_cache_control", Doc: "The `Cache-Control` header of public downloads. Empty: caches have to ask each time.",
			field: func(c *Config) any { return &c.Attachments.CacheControl }},
		{Name: "quinto.attachments_link_seconds", Default: "600", Min: 1, Max: 7 * 24 * 3600, Unit: time.Second, Doc: "How long a signed link works, and up to 5 minutes more. A player needs it for the whole length of a video. A link outlasts the permission of its user.",
			field: func(c *Config) any { return &c.Attachments.LinkTime }},
		{Name: "quinto.attachments_sweep_seconds", Default: "3600", Min: 1, Max: 7 * 24 * 3600, Unit: time.Second, Doc: "How often a node looks for files that no record has. It spares those that are younger than this. At most a sixteenth of `quinto.erasure_seconds` counts.",
			field: func(c *Config) any { return &c.Attachments.SweepEvery }},
		{Name: StoreSetting, check: s3OrEmpty, Doc: "`s3://BUCKET/PREFIX` keeps the files in S3. Empty: every node keeps all of them.",
			field: func(c *Config) any { return &c.Attachments.Store }},
		{Name: "quinto.attachments_s3_endpoint", Doc: "URL of an S3 server other than Amazon's, for that bucket.",
			field: func(c *Config) any { return &c.Attachments.S3Endpoint }},
		{Name: "quinto.attachments_s3_region", Doc: "Region of that bucket. Empty: the server is asked.",
			field: func(c *Config) any { return &c.Attachments.S3Region }},
		{Name: "quinto.attachments_gone_hours", Default: "12", Max: 366 * 24, Unit: time.Hour, Doc: "How long a file stays on the disk after a node has found that no record has it. At most half of `quinto.erasure_seconds` counts.",
			field: func(c *Config) any { return &c.Attachments.GoneFor }},
	}
}
