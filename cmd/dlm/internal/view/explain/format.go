package explain

// NeedsFormat12 adds advice to the client.ErrUnsupported with which an older cluster has refused a flag.
func NeedsFormat12(err error, flag string) error {
	return WithHint(err, "Nothing was changed. "+flag+" needs log format 12: "+
		"all servers must run 0.13 or later, without --compatible-with for an earlier release.")
}
