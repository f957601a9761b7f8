package command

import (
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"quinto/api/config"
	"quinto/node"
	"quinto/plugins"
)

// initFlags are the flags of Kinto's init, with the backends that quinto has.
type initFlags struct {
	ini, data, host, backend, cacheBackend string
	quiet, verbose                         bool
}

func initCommand() *cobra.Command {
	var f initFlags
	c := &cobra.Command{
		Use: "init", Short: "Write a commented settings file", Args: cobra.NoArgs,
		Long: "Write a commented settings file with random secrets. It is made for a server: only the\n" +
			"administrator creates accounts, files are private, and users have quotas.\n\n" +
			"If the file exists, it is not changed, and the exit code is 1.",
		RunE: func(c *cobra.Command, _ []string) error { return f.run(c) },
	}
	flags := c.Flags()
	flags.StringVar(&f.ini, "ini", "", "write `FILE` (default $KINTO_INI, otherwise "+node.KintoFile+")")
	flags.StringVar(&f.data, "data", "", "keep everything in the folder `DIR` (default \"data\" beside the file)")
	flags.StringVar(&f.host, "host", "127.0.0.1", "listen on `ADDRESS`")
	flags.StringVar(&f.backend, "backend", "durable", "`BACKEND` is durable, or memory for a single node that loses all data when its process ends")
	flags.StringVar(&f.cacheBackend, "cache-backend", "", "accepted for Kinto's scripts: `BACKEND` can only be memory, and has no effect")
	addVerbosity(c, &f.quiet, &f.verbose)
	return c
}

func (f *initFlags) run(c *cobra.Command) error {
	o := config.InitOptions{Host: f.host, Data: f.data, Bare: config.Bare(plugins.Registered().Modules())}
	switch f.backend {
	case "durable", "":
	case "memory":
		o.Memory = true
	default:
		return fmt.Errorf("--backend %s: quinto has its own replicated, durable store and needs no database: leave this flag out; "+
			"to import the data, run: quinto import --from postgresql://… or http://…/v1", f.backend)
	}
	if f.cacheBackend != "" && f.cacheBackend != "memory" {
		return fmt.Errorf("--cache-backend %s: quinto keeps in its replicated store what Kinto caches: leave this flag out", f.cacheBackend)
	}
	path := f.ini
	if path == "" {
		path = os.Getenv("KINTO_INI")
	}
	if path == "" {
		path = filepath.FromSlash(node.KintoFile)
	}
	if err := node.CheckFormat(filepath.Dir(path)); err != nil { // init writes nowhere else
		return err
	}
	switch err := config.WriteInit(path, o); {
	case errors.Is(err, fs.ErrExist):
		return exit{ExitFailure, fmt.Errorf("%s already exists", path)}
	case err != nil:
		return err
	case f.quiet:
		return nil
	}
	first := "quinto create-user --ini " + path + " -u admin"
	if o.Bare {
		first = "set kinto.bucket_create_principals in that file"
	}
	_, err := fmt.Fprintf(c.OutOrStdout(), "wrote %s\nNext:\n  %s\n  quinto start --ini %s\n", path, first, path)
	return err
}

func migrateCommand() *cobra.Command {
	var f adminFlags
	var dry bool
	c := &cobra.Command{
		Use: "migrate", Short: "Accepted for Kinto's scripts; changes nothing", Args: cobra.NoArgs,
		Long: "quinto has no schema to migrate: a new program can read the data of an old one, and the nodes\n" +
			"change to a new format together as soon as all of them support it. This command exists for scripts\n" +
			"that call Kinto's migrate. It also says if the settings still name a database of Kinto's whose\n" +
			"data you may want to import.",
		// Loading the settings explains what to do if they name a backend of Kinto's.
		RunE: f.withSettings(func(c *cobra.Command, _ []string, settings *config.Config) error {
			if err := f.say(c, "nothing to migrate: quinto has no schema, and its nodes change their format by themselves"); err != nil {
				return err
			}
			for _, name := range []string{"storage_url", "permission_url"} {
				if url, ok := settings.Lookup(name); ok && url != "" && !settings.Memory {
					if err := f.say(c, "%s names a database that quinto does not use; to import its data, run: quinto import --from %s", name, redacted(url)); err != nil {
						return err
					}
				}
			}
			return nil
		}),
	}
	c.Flags().BoolVar(&dry, "dry-run", false, "accepted for Kinto's scripts; the command never changes anything")
	f.add(c)
	return c
}

// redacted returns a URL without its password.
func redacted(text string) string {
	if u, err := url.Parse(text); err == nil && u.User != nil {
		return u.Redacted()
	}
	return text
}
