module dlm/test/sqlfencing

go 1.26.0

toolchain go1.26.8

require (
	dlm v0.0.0
	dlm/examples v0.0.0
	github.com/go-sql-driver/mysql v1.11.0
	github.com/lib/pq v1.12.3
	pgregory.net/rapid v1.3.0
)

require filippo.io/edwards25519 v1.2.0 // indirect

replace dlm => ../..

replace dlm/examples => ../../examples
