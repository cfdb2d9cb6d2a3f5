//go:build !release0.11

package wholecluster

import "dlm/client"

func init() { divide = (*client.Client).Divide }
