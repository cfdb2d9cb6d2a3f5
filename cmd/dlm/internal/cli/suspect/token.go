package suspect

import (
	"os"

	"github.com/spf13/cobra"

	"dlm/cmd/internal/redact"
)

// variables are the environment variables that take a file, a number or an address.
var variables = []string{"DLM_TOKEN", "DLM_TOKEN_FILE", "DLM_SESSION", "DLM_SERVER", "DLM_CA", "DLM_CERT", "DLM_KEY", "DLM_AUDIENCE"}

// MisplacedToken returns advice if dlm has been given an access token where it takes none, or else "".
func MisplacedToken(cmd *cobra.Command, args []string) string {
	const advice = " contains an access token. dlm reads one only from the file that --token-file or " +
		"DLM_TOKEN_FILE names; --token and DLM_TOKEN are fencing tokens."
	l := readLine(cmd, args)
	for i, word := range args[:l.end] {
		stored := cmd.Name() == "append" && l.isText(i)
		if redact.HasToken(word) && !stored {
			return "The command line" + advice
		}
	}
	for _, name := range variables {
		if redact.HasToken(os.Getenv(name)) {
			return name + advice
		}
	}
	return ""
}
