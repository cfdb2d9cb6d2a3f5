// Package permission parses the text of the permissions, and looks up a caller's rules, quota and
// access token in it. Package core decides what each request needs, and words the rejections.
//
// Parsing is part of replaying the log, so a changed result needs a new batch version.
//
// The permissions are a text with one statement on each line:
//
//	# comment
//	@deploy = ci spiffe://example.org/deployer      a role and its clients
//	@deploy  acquire,append  deploy/* "a name"      a rule: who may do what to which locks and files
//	alice    operate
//	*        read            public/*               * is every authenticated client without a JWT
//	@oidc:ci:repo:acme/*  acquire  build/*          see workload.go
//	ci       quota           locks=100              see core/access_quota.go
//	ci       token           HASH                   see accesstoken.go
//
// Rules only allow. Whatever no rule allows is denied, unless the text has no rule at all.
package permission
