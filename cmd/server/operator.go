package main

import (
	"fmt"

	"github.com/spf13/pflag"

	"dlm/grpcserver"
	"dlm/internal/certs"
)

// operatorFlags choose the certificate that may operate a cluster without rules.
type operatorFlags struct{ name, certificate string }

func (o *operatorFlags) add(f *pflag.FlagSet) {
	f.StringVar(&o.name, "operator", "", "`name` of the operator's certificate (default: "+grpcserver.DefaultOperator+"); "+
		"under TLS, no other client may operate until the cluster has rules; give all members the same")
	f.StringVar(&o.certificate, "operator-cert", "", "take --operator from this certificate `file`")
}

// apply does nothing without TLS, so that the flags can be set before it is turned on.
func (o operatorFlags) apply(t *grpcserver.TLS) (err error) {
	switch {
	case o.name != "" && o.certificate != "":
		return fmt.Errorf("%w: --operator cannot be combined with --operator-cert", errUsage)
	case t == nil:
		return nil
	case o.certificate == "":
		t.Operator = o.name
		return nil
	}
	if t.Operator, err = certs.NameIn(o.certificate); err != nil {
		return fmt.Errorf("%w: --operator-cert: %w", errUsage, err)
	}
	return nil
}
