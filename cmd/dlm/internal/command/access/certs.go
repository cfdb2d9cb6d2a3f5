package access

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/cli/stdio"
	"dlm/cmd/internal/redact"
	"dlm/internal/certs"
	"dlm/internal/shell"
)

const (
	certsDir      = "certs"
	caLifetime    = 3650 * 24 * time.Hour
	issueLifetime = 730 * 24 * time.Hour
)

func NewCerts() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "certs",
		Short: "Create TLS certificates for servers and clients",
		Long: `Creates a certificate authority (CA) and certificates signed by it, as files in one directory.
With these certificates, servers encrypt all connections and authenticate their clients (mutual TLS).

If you already have a CA, use that instead.`,
		Example: `  dlm certs ca &&                                         # create the CA
    dlm certs issue server --host a.example,b.example &&  # for the servers
    dlm certs issue alice                                 # for a client`,
		Args: cmdline.NoArguments,
	}
	cmd.AddCommand(newCertsCA(), newCertsIssue())
	return cmd
}

func newCertsCA() *cobra.Command {
	dir, name, lifetime := certsDir, "dlm", caLifetime
	cmd := &cobra.Command{
		Use:   "ca",
		Short: "Create a certificate authority",
		Long: `Creates ca.crt, which every server and client needs, and ca.key, which signs certificates. Anyone
with ca.key can impersonate any client or server, so do not store it on the servers.`,
		Example: `  dlm certs ca
  dlm certs ca --dir kept/certs --valid 1825d`,
		Args: cmdline.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			made, err := certs.CreateCA(dir, name, lifetime)
			if err != nil {
				return err
			}
			warnIfExposed(made.Key)
			return printLines(cmd.OutOrStdout(),
				made.Cert+"  CA certificate: copy it to every server and client",
				made.Key+"  CA key: keep it secret, and do not store it on the servers",
				"",
				"Next, issue one server certificate that lists every name and address that clients use:",
				"  dlm certs issue server --host HOST,..."+dirFlag(dir))
		},
	}
	addCertsFlags(cmd, &dir, &lifetime)
	cmd.Flags().StringVar(&name, "name", name, "common name of the CA")
	return cmd
}

func newCertsIssue() *cobra.Command {
	dir, r := certsDir, certs.Request{Lifetime: issueLifetime}
	cmd := &cobra.Command{
		Use:   "issue NAME",
		Short: "Issue a certificate for a server or a client",
		Long: `Creates NAME.crt and NAME.key, signed by the CA in --dir. NAME is the client's identity, which
operators see and permissions refer to.

It may be a URI such as spiffe://example.org/billing.

With --host, the certificate is for servers. All members of a cluster must use the same NAME, because
they reject peers with any other. They can share one certificate that lists all hosts, or each have its
own. To issue one for each server, copy ca.crt and ca.key into a separate --dir for each, because all
of them are named NAME.crt.

To renew a certificate, use --overwrite, which keeps its hosts unless you pass --host. Running
programs reload the files without dropping connections.`,
		Example: `  dlm certs issue server --host a.example,b.example,10.0.0.3
  dlm certs issue alice --valid 90d`,
		Args: cmdline.OneName("certs issue", "name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			r.Name = args[0]
			made, cert, err := certs.Issue(dir, r)
			if errors.Is(err, certs.ErrExists) {
				return fmt.Errorf("%w\nUse --overwrite to replace it; running programs reload it automatically", err)
			}
			if err != nil {
				return err
			}
			warnIfExposed(made.Key)
			ca := filepath.Join(dir, "ca.crt")
			until := "; valid until " + cert.NotAfter.Local().Format(time.DateOnly)
			hosts := certs.Hosts(cert)
			if len(hosts) == 0 {
				return printLines(cmd.OutOrStdout(),
					fmt.Sprintf("%s, %s  for the client %s%s", made.Cert, made.Key, args[0], until),
					"",
					"Next, on the client, name the files in its configuration file (see 'dlm help'), or:",
					fmt.Sprintf("  export DLM_CA=%s DLM_CERT=%s DLM_KEY=%s",
						shell.Quote(ca), shell.Quote(made.Cert), shell.Quote(made.Key)))
			}
			return printLines(cmd.OutOrStdout(),
				fmt.Sprintf("%s, %s  for servers on %s%s", made.Cert, made.Key, strings.Join(hosts, ", "), until),
				"",
				"Next, give each server these flags (the members of a cluster also need --join):",
				fmt.Sprintf("  dlm-server --tls-cert %s --tls-key %s --tls-client-ca %s",
					shell.Quote(made.Cert), shell.Quote(made.Key), shell.Quote(ca)),
				"Then issue a certificate for each client:",
				"  dlm certs issue NAME"+dirFlag(dir))
		},
	}
	addCertsFlags(cmd, &dir, &r.Lifetime)
	f := cmd.Flags()
	f.StringSliceVar(&r.Hosts, "host", nil,
		"comma-separated host names and IP addresses of the servers; localhost is always included")
	f.BoolVar(&r.Replace, "overwrite", false, "replace an existing certificate with that name")
	return cmd
}

func addCertsFlags(cmd *cobra.Command, dir *string, lifetime *time.Duration) {
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(dir, "dir", *dir, "`directory` of the CA")
	f.Var(cmdline.PositiveDuration(lifetime), "valid", "validity period, such as 90d")
}

// dirFlag returns the --dir flag for a suggested command, or "" for the default directory.
func dirFlag(dir string) string {
	if dir == certsDir {
		return ""
	}
	return " --dir " + shell.Quote(dir)
}

func printLines(w io.Writer, lines ...string) error {
	_, err := fmt.Fprintln(w, redact.WholeTokens(strings.Join(lines, "\n")))
	return err
}

// warnIfExposed warns about a key on a file system that ignores modes, such as FAT or an SMB share. On
// Windows the mode says nothing about who can read a file.
func warnIfExposed(key string) {
	if info, err := os.Stat(key); err == nil && info.Mode()&0o004 != 0 && runtime.GOOS != "windows" {
		fmt.Fprintf(stdio.Stderr,
			"dlm: warning: this file system lets every user read %s; move the key to a private directory\n", key)
	}
}
