package command

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"quinto/cluster/certs"
)

const certsDir = "certs" // the default of --dir

func certsCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "certs", Short: "Create the certificates and keys that protect a cluster",
		Long: "Create a private certificate authority, certificates for nodes, and keys for gossip. These\n" +
			"commands only write files. Running nodes check their files every few seconds and use the new ones.",
	}
	c.AddCommand(certsInitCommand(), certsNodeCommand(), gossipKeyCommand(), certsShowCommand())
	return c
}

func addDir(c *cobra.Command, dir *string) {
	c.Flags().StringVar(dir, "dir", certsDir, "keep the files in the folder `DIR`")
}

func certsInitCommand() *cobra.Command {
	var dir string
	var days int
	c := &cobra.Command{
		Use: "init", Short: "Create a private certificate authority: ca.pem and ca.key", Args: cobra.NoArgs,
		Long: "Create a private certificate authority. All nodes need ca.pem. ca.key signs certificates: do not\n" +
			"keep it on the nodes. An authority is never replaced, so use another folder for a new one.",
		RunE: func(c *cobra.Command, _ []string) error {
			ca, err := certs.InitCA(dir, days)
			if err != nil {
				return madeError(err)
			}
			return wrote(c.OutOrStdout(), ca, filepath.Join(dir, certs.CAFile), filepath.Join(dir, certs.CAKeyFile))
		},
	}
	addDir(c, &dir)
	c.Flags().IntVar(&days, "days", certs.CADays, "make it valid for `N` days")
	return c
}

func certsNodeCommand() *cobra.Command {
	var dir string
	r := certs.NodeRequest{}
	c := &cobra.Command{
		Use: "node NAME", Short: "Create a certificate for a node: NAME.pem and NAME.key", Args: cobra.ExactArgs(1),
		Long: "Create a certificate for the node NAME, signed by the authority in the folder. Other nodes check\n" +
			"only the name in it. --address is for clients, if the node also uses the certificate for HTTPS.",
		RunE: func(c *cobra.Command, args []string) error {
			r.Name = args[0]
			cert, err := certs.IssueNode(dir, r)
			if err != nil {
				return madeError(err)
			}
			return wrote(c.OutOrStdout(), cert, filepath.Join(dir, r.Name+".pem"), filepath.Join(dir, r.Name+".key"))
		},
	}
	addDir(c, &dir)
	c.Flags().StringSliceVar(&r.Addresses, "address", nil, "make it valid for clients that connect to `HOST[,…]` (names or IP addresses)")
	c.Flags().IntVar(&r.Days, "days", certs.NodeDays, "make it valid for `N` days, but not longer than its authority")
	c.Flags().BoolVar(&r.Replace, "renew", false, "replace the node's certificate and key")
	return c
}

func gossipKeyCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "gossip-key [new|" + certs.KeysAdd + "|" + certs.KeysUse + "|" + certs.KeysDrop + "] FILE", Short: "Create or rotate the gossip keys in a file",
		Long: "Without a step, or with new, create FILE with one key. All nodes need the same file. To replace a\n" +
			"key, do these three steps. After each one, copy the file to all nodes, and wait five seconds until\n" +
			"they have read it:\n\n" +
			"  add   add a new key, which only decrypts\n" +
			"  use   encrypt with the newest key\n" +
			"  drop  remove the older keys",
		Args:      cobra.RangeArgs(1, 2),
		ValidArgs: []string{"new", certs.KeysAdd, certs.KeysUse, certs.KeysDrop},
		RunE: func(c *cobra.Command, args []string) error {
			path := args[len(args)-1]
			var err error
			if len(args) == 1 || args[0] == "new" {
				err = certs.InitKeys(path)
			} else {
				err = certs.RotateKeys(path, args[0])
			}
			if err != nil {
				return madeError(err)
			}
			keys, err := certs.ReadKeys(path)
			if err == nil {
				_, err = fmt.Fprintf(c.OutOrStdout(), "wrote %s: %d key(s), the first one encrypts\n", path, len(keys))
			}
			return err
		},
	}
	return c
}

func certsShowCommand() *cobra.Command {
	return &cobra.Command{
		Use: "show FILE...", Short: "Show what certificates contain and how long they are valid", Args: cobra.MinimumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			for _, path := range args {
				all, err := certs.ReadCertificates(path)
				if err != nil {
					return err
				}
				for _, cert := range all {
					fmt.Fprintf(c.OutOrStdout(), "%s: %s\n", path, describeCertificate(cert, time.Now()))
				}
			}
			return nil
		},
	}
}

// wrote prints which files were written, and how long the certificate is valid.
func wrote(out io.Writer, c *x509.Certificate, certFile, keyFile string) error {
	_, err := fmt.Fprintf(out, "wrote %s: %s\nwrote %s: keep it secret\n", certFile, describeCertificate(c, time.Now()), keyFile)
	return err
}

func describeCertificate(c *x509.Certificate, now time.Time) string {
	parts := []string{c.Subject.CommonName}
	if c.IsCA {
		parts[0] = "authority " + c.Subject.CommonName
	} else if names := certs.NodeNames(c); len(names) > 0 {
		parts[0] = "node " + strings.Join(names, ", ")
	}
	addresses := append([]string{}, c.DNSNames...)
	for _, ip := range c.IPAddresses {
		addresses = append(addresses, ip.String())
	}
	if len(addresses) > 0 {
		parts = append(parts, "addresses "+strings.Join(addresses, " "))
	}
	state := fmt.Sprintf("%d days left", int(c.NotAfter.Sub(now)/certs.Day))
	if now.After(c.NotAfter) {
		state = "EXPIRED"
	} else if now.Before(c.NotBefore) {
		state = "NOT YET VALID"
	}
	sum := sha256.Sum256(c.Raw)
	return strings.Join(append(parts, "by "+c.Issuer.CommonName,
		fmt.Sprintf("valid %s to %s (%s)", c.NotBefore.Format(time.DateOnly), c.NotAfter.Format(time.DateOnly), state),
		"sha256 "+hex.EncodeToString(sum[:8])), "; ")
}

// madeError chooses the exit code: ExitFailure if a file exists already or cannot be written,
// otherwise ExitUsage.
func madeError(err error) error {
	var path *os.PathError
	if errors.Is(err, certs.ErrExists) || errors.As(err, &path) {
		return failure{err}
	}
	return err
}
