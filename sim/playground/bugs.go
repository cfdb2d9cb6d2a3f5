package playground

// bugs lists the recorded bugs. Package record explains how to add one.
func bugs() []bug {
	return []bug{
		{
			Name: "engine-lease-never-ends", Title: "An expired lease is revived",
			Text: "The planted bug: a client does not end its session when the lease expires by its own clock. " +
				"It first reports the lock as lost. " +
				"Then a late response arrives, and it reports the lock as held again. " +
				"By then another client may hold it (G2).",
		},
		{
			Name: "core-append-unfenced", Title: "The fencing token is not checked",
			Text: "The planted bug: the service accepts an append from any former holder of the lock. " +
				"A delayed message then modifies the file while another client holds the lock (G3).",
		},
		{
			Name: "engine-retry-new-sequence", Title: "A retry is executed twice",
			Text: "The planted bug: a client that gets no response resends its request with a new sequence number. " +
				"The service cannot recognize the duplicate, and executes the request twice (G4).",
		},
		{
			Name: "core-last-in-first-out", Title: "The queue is served last in, first out",
			Text: "The planted bug: a released lock goes to the most recent waiter, " +
				"so the longest waiter is skipped (G7).",
		},
	}
}
