package dlmv1

// Understood reports whether the message has no unknown fields. Every message within a request has this
// method. Protobuf's reflection could also tell, but every request would pay its cost twice.

func (x *Request) Understood() bool       { return len(x.unknownFields) == 0 }
func (x *Open) Understood() bool          { return len(x.unknownFields) == 0 }
func (x *Attach) Understood() bool        { return len(x.unknownFields) == 0 }
func (x *KeepAlive) Understood() bool     { return len(x.unknownFields) == 0 }
func (x *Close) Understood() bool         { return len(x.unknownFields) == 0 }
func (x *Close_Hold) Understood() bool    { return len(x.unknownFields) == 0 }
func (x *Ending) Understood() bool        { return len(x.unknownFields) == 0 }
func (x *Acquire) Understood() bool       { return len(x.unknownFields) == 0 }
func (x *Cancel) Understood() bool        { return len(x.unknownFields) == 0 }
func (x *Release) Understood() bool       { return len(x.unknownFields) == 0 }
func (x *Renew) Understood() bool         { return len(x.unknownFields) == 0 }
func (x *Revoke) Understood() bool        { return len(x.unknownFields) == 0 }
func (x *RevokeSession) Understood() bool { return len(x.unknownFields) == 0 }
func (x *Append) Understood() bool        { return len(x.unknownFields) == 0 }
func (x *Delete) Understood() bool        { return len(x.unknownFields) == 0 }
func (x *Abandon) Understood() bool       { return len(x.unknownFields) == 0 }
func (x *SetValue) Understood() bool      { return len(x.unknownFields) == 0 }
func (x *DisableHeld) Understood() bool   { return len(x.unknownFields) == 0 }
func (x *ReportExit) Understood() bool    { return len(x.unknownFields) == 0 }
func (x *ChangePool) Understood() bool    { return len(x.unknownFields) == 0 }
func (x *SetLimits) Understood() bool     { return len(x.unknownFields) == 0 }
func (x *SetRights) Understood() bool     { return len(x.unknownFields) == 0 }
func (x *Rights) Understood() bool        { return len(x.unknownFields) == 0 }
func (x *Limits) Understood() bool        { return len(x.unknownFields) == 0 }

func (x *ChangePool_Slot) Understood() bool { return len(x.unknownFields) == 0 }
