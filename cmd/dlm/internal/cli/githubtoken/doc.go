// Package githubtoken gets the OIDC token of a GitHub Actions job, and keeps it fresh.
//
// A [Source] fetches a token for an audience, and the next one when half of its life has passed. If the
// issuer fails, the last token stays in use. A [File] passes the tokens on to the job of `dlm lock`.
// A nested dlm reads that file, and asks the issuer only if the file is gone or its token has expired.
//
// No error contains a token, the request's token, or the body of a response.
package githubtoken
