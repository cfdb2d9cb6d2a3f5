package core

// version3Format returns a message's format as entries of Version3 and older use it. Their texts are
// part of the Hash, so a member that changed one would diverge from members of older releases.
func version3Format(format string) string {
	for i := range reworded {
		if reworded[i].current == format {
			return reworded[i].version3
		}
	}
	return format
}

// reworded lists the formats that have changed since Version3. Both formats of a pair take the same
// arguments. To reword a message, add or update its pair; TestVersion3Rejections fails otherwise.
// Messages that Apply never gives, such as those of reads, need none.
var reworded = []struct{ current, version3 string }{
	// Invalid requests.
	{"the TTL is %s, but the allowed range is %s to %s", "the TTL is %s, allowed are %s to %s"},
	{"%s is %s, but the allowed range is %s to %s", "%s is %s, allowed are %s to %s"},
	{"the %s name cannot be empty", "a %s's name cannot be empty"},
	{"the %s name has %d bytes, at most %d are allowed", "the %s's name has %d bytes, at most %d are allowed"},
	{`the %s name %q contains the path element ".."`, `the %s's name %q holds ".." between slashes`},
	{"the %s name %q is not valid UTF-8", "the %s's name %q is not valid UTF-8"},
	{"the %s name %q contains the control character %U", "the %s's name %q holds the control character %U"},
	{"unknown mode %d", "mode %d is not known"},
	{
		"the acquire has a weight of %d, but no number of permits",
		"a weight of %d needs a number of permits that it is a part of",
	},
	{
		"only a shared acquire can have permits",
		"an exclusive hold takes the whole lock: only shared ones have permits",
	},
	{
		"a weight of %d can never be granted by a semaphore with %s",
		"a weight of %d is never granted by a lock that has %s",
	},
	{
		"a mode change cannot set a hold limit; renew the hold to change its limit",
		"a change of mode leaves the hold limit as it is: renew the hold to change that",
	},
	{
		"a mode change cannot name several locks; change each lock separately",
		"an acquire of several locks cannot replace a hold: change the mode of one after the other",
	},
	{
		"a mode change cannot set `several`, because it adds no hold",
		"an acquire that replaces a hold adds none: `several` has no meaning for it",
	},
	{
		"a mode change cannot set cancel_with_call, because that could lose the hold; send a Cancel instead",
		"a change of mode cannot be cancelled with its call: the hold that it replaces would be lost; send a cancel",
	},

	// Sequence numbers and sessions.
	{"sequence numbers start at 1", "sequences start at 1"},
	{"the watermark %d is above the sequence number %d", "the watermark %d is above the sequence %d"},
	{
		"the request awaits %d sequence numbers, at most %d are allowed",
		"%d sequences are awaited, at most %d can be",
	},
	{
		"awaited sequence numbers must be ascending and below the watermark %d: got %d after %d",
		"awaited sequences must ascend and lie below the watermark %d: got %d after %d",
	},
	{
		"a Cancel with sequence number %d can cancel only requests 1 to %d, not %d",
		"a cancel of sequence %d can name sequences 1 to %d, not %d",
	},
	{
		"the session has too many requests in flight, or this sequence number is too far ahead",
		"the session awaits too many sequences, or this one is too far ahead of the highest seen",
	},
	{
		"this sequence number or key was already used for a different request",
		"the same identity was used for a different request",
	},
	{
		"the request's result was discarded, or the client stopped awaiting it; it will not be executed now",
		"this sequence was answered and is forgotten, or was given up before it came; it takes no effect any more",
	},
	{
		"the result of request %d was discarded, or the client stopped awaiting it",
		"sequence %d was answered and is forgotten, or was given up before it came",
	},
	{
		"the session ended long ago, or was lost when the cluster was restored or its data was erased",
		"the session ended long ago, or with the cluster that was here before a restore or a wiped disk",
	},
	{"this session ID was never issued", "there never was such a session"},
	{"the session does not exist, or is already revoked", "no session of that id is there to be revoked"},

	// Locks and files.
	{"the session already holds the lock", "the session holds the lock already"},
	{"the session is already waiting for the lock", "the session waits for the lock already"},
	{"the lock is held, has waiters, or is in its lock-delay", "the lock is held, waited for, or in lock-delay"},
	{
		"the lock %q is held, has waiters, or is in its lock-delay",
		"the lock %q is held, waited for, or in lock-delay",
	},
	{"the session already holds the lock in that mode", "the session's hold has that mode already"},
	{"the session is already waiting to upgrade the lock", "the session waits to have the lock alone already"},
	{
		"a second upgrade would deadlock with the one that is waiting; release the lock to let that proceed",
		"another holder waits to have the lock alone: release this hold, or neither of you ever gets it",
	},
	{"the lock has other shared holders", "others share the lock"},
	{
		"this acquire specifies %s, but the lock's shared holders and waiters specified %s",
		"this acquire names %s, and those who share the lock or wait to have named %s",
	},
	{"no permits", "no number of permits"},
	{"the hold limit expired", "the hold limit passed"},
	{"the lock has no matching hold to revoke", "no hold of that lock and token is there to be revoked"},
	{
		"the lock is held in shared mode, but must be held exclusively",
		"the hold is shared, an exclusive one is needed",
	},

	// Limits and quotas.
	{"too many sessions: %d are open, and the limit is %d", "%d sessions are open, at most %d may be"},
	{"too many locks: %d are in use, and the limit is %d", "%d locks are in use, at most %d may be"},
	{
		"too many locks: %d are in use, the acquire needs %d more, and the limit is %d",
		"%d locks are in use and the acquire needs %d more, at most %d may be",
	},
	{"too many waiters: the lock has %d, and the limit is %d", "%d wait for the lock, at most %d may"},
	{
		"too many waiters: one of the locks has %d, and the limit is %d",
		"%d wait for one of the locks, at most %d may",
	},
	{
		"the session has %d locks (held, awaited, or revoked and not released), and the limit is %d",
		"the session holds or waits for %d locks (revoked ones count until they are confirmed), at most %d are allowed",
	},
	{
		"the session has %d locks (held, awaited, or revoked and not released) and requests %d more; the limit is %d",
		"the session holds or waits for %d locks (revoked ones count until they are confirmed) " +
			"and asks for %d more, at most %d are allowed",
	},
	{"too many files: %d exist, and the limit is %d", "there are %d files, at most %d may be"},
	{
		"the file has %d bytes, and the append would exceed the limit of %d",
		"the file has %d bytes, at most %d are allowed",
	},
	{
		"%q has %d %s, and its quota is %d (line %d of the permissions)",
		"%q has %d %s, and its quota is %d (line %d of the rights)",
	},
	{
		"%q has %d %s and requests %d more, but its quota is %d (line %d of the permissions)",
		"%q has %d %s and asks for %d more, and its quota is %d (line %d of the rights)",
	},
	{"waiting acquires", "acquires that wait"},

	// Permissions.
	{
		"this cluster requires authentication; connect with a certificate or an access token",
		"this cluster has rights, and the server does not know who asks: connect with a certificate or a token",
	},
	{"%q has no permissions", "%q has no right to anything here"},
	{"%q lacks the operate permission", "%q has no right to operate"},
	{"%q lacks the %s permission for all names", "%q has no right to %s everything"},
	{"%q lacks the %s permission for %q", "%q has no right to %s %q"},
	{
		"the token of %q is no longer listed in the permissions",
		"the token of %q is not among the rights any more",
	},
	{"the session does not belong to %q", "the session is not that of %q"},
	{"this access token cannot use the session: %s", "the session is not that of this token: %s"},
	{
		"the permissions were changed concurrently: expected version %d, but the current version is %d",
		"version %d of the rights was to be replaced, and version %d is in force: somebody has changed them meanwhile",
	},
	{
		"this change would invalidate the token that you use as %q, and could lock out all operators; " +
			"make it with a certificate or another token",
		"by these rights the token that you use, %q, would no longer count, " +
			"and nobody may be left who can operate: withdraw it by a certificate or another token",
	},
	{
		"you are not authenticated, so this change could lock out all operators; " +
			"connect with a certificate or an access token",
		"the server does not know who you are, and nobody would be left who can operate: " +
			"connect with a certificate or a token",
	},
	{
		"this change would remove your operate permission as %q, and could lock out all operators; " +
			"add the line '%s operate'",
		"by these rights you, %q, could no longer operate, and nobody may be left who can: add the line '%s operate'",
	},
}
