package main

import (
	"github.com/spf13/pflag"

	"dlm/grpcserver"
)

// operatorFlags choose the client certificate that has the operate permission while the cluster has no
// permission rules.
type operatorFlags struct{ name, certificate string }

func (o *operatorFlags) add(f *pflag.FlagSet) {
	f.StringVar(&o.name, "operator", "", "`name` of the operator's certificate (default: "+grpcserver.DefaultOperator+"); "+
		"under TLS, no other client may operate until the cluster has rules; give all members the same")
	f.StringVar(&o.certificate, "operator-cert", "", "replace --operator by the name in this certificate `file`")
}

// apply copies the flags to the TLS options. It does nothing without TLS, so that the flags can be set
// before TLS is turned on.
func (o operatorFlags) apply(t *grpcserver.TLS) {
	if t != nil {
		t.Operator, t.OperatorCert = o.name, o.certificate
	}
}
