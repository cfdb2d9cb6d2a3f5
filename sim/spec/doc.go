// Package spec defines the data that a plan consists of: the configuration of the simulated world,
// the actors with their operations, and the faults. Package plan generates and validates plans, and
// has an alias for each name here.
//
// Plans are saved as JSON, so the names of fields and the values of constants must not change. A new
// field is zero in plans that were saved earlier, so its zero value must keep the earlier behaviour.
package spec
