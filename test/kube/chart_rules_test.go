package kube

import (
	"fmt"
	"strings"
	"testing"
)

func TestBackupMaxAge(t *testing.T) {
	needHelm(t)
	for age, want := range map[string]string{
		"null": "} > 93600\n",
		"90m":  "} > 5400\n",
		"800h": "} > 2880000\n",
		"2d":   "not match pattern",
	} {
		values := monitoring + ",monitoring.prometheusRule.backupMaxAge=" + age
		out, err := helm("template", "dlm", chart, "--kube-version=1.34.0", "--set="+values)
		if !strings.Contains(fmt.Sprintf("%s %v", out, err), want) {
			t.Errorf("%s: neither the rules nor the error (%v) have %q", age, err, want)
		}
	}
}
