// Package sqlfencing runs the SQL recipe of examples/fencing on real PostgreSQL and MariaDB servers, and
// the fleet of examples/billing on PostgreSQL: make test SUITE=sql. It is a module of its own, so that no other
// module requires the drivers.
package sqlfencing
