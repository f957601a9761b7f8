package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"os"
	"os/exec"

	"quinto/internal/servers"
	"quinto/scripts/internal/testcluster"
)

const firstPassword = "a password for the benchmark"

// startFirst starts three nodes as a user gets them: with the file that `quinto init` writes. They
// are asked with the session of an account that owns the bucket, and is no administrator.
func startFirst(ctx context.Context, binary, dir string) (*contender, error) {
	c, err := newQuinto(testcluster.Options{Binary: binary, Dir: dir, Nodes: nodes})
	if err != nil {
		return nil, err
	}
	c.Name = "quinto with the first settings"
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	for _, step := range []func(context.Context) error{c.writeFirstSettings, c.Start, c.signIn} {
		if err := step(ctx); err != nil {
			return nil, errors.Join(err, c.stop())
		}
	}
	return c, nil
}

// writeFirstSettings replaces the settings. It adds one line, so that anybody can ask who leads.
func (c *contender) writeFirstSettings(ctx context.Context) error {
	if err := os.Remove(c.INI); err != nil {
		return err
	}
	if _, err := servers.Run(exec.CommandContext(ctx, c.binary, "init", "--ini", c.INI)); err != nil {
		return err
	}
	text, err := os.ReadFile(c.INI)
	if err != nil {
		return err
	}
	const section = "\n[app:main]\n"
	text = bytes.Replace(text, []byte(section), []byte(section+"quinto.cluster_status_principals = system.Everyone\n"), 1)
	return os.WriteFile(c.INI, text, 0o600)
}

// signIn makes the account and its bucket, opens a session, and makes the collections.
func (c *contender) signIn(ctx context.Context) error {
	for _, user := range []string{"admin", "bench"} {
		if _, err := c.command(ctx, "create-user", "--username", user, "--password", firstPassword); err != nil {
			return err
		}
	}
	c.auth = basic("admin", firstPassword)
	if _, _, err := c.call(ctx, http.MethodPut, bucketPath, []byte(`{"permissions":{"write":["account:bench"]}}`)); err != nil {
		return err
	}
	c.auth = basic("bench", firstPassword)
	_, body, err := c.call(ctx, http.MethodPost, "/sessions", nil)
	if err != nil {
		return err
	}
	var session struct{ Data struct{ Token string } }
	if err := json.Unmarshal(body, &session); err != nil {
		return err
	}
	c.auth = "Bearer " + session.Data.Token
	return c.make(ctx, seedPath, loadPath)
}
