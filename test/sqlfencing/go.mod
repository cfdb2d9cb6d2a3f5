module dlm/test/sqlfencing

go 1.27.0

toolchain go1.27.5

require (
	dlm v0.0.0
	dlm/examples v0.0.0
	github.com/go-sql-driver/mysql v1.11.0
	github.com/lib/pq v1.12.3
	pgregory.net/rapid v1.3.0
)

require (
	filippo.io/edwards25519 v1.2.0 // indirect
	github.com/planetscale/vtprotobuf v0.6.2 // indirect
	golang.org/x/net v0.65.0 // indirect
	golang.org/x/sys v0.51.0 // indirect
	golang.org/x/text v0.45.0 // indirect
	google.golang.org/genproto/googleapis/rpc v0.0.0-20261221170044-6871568f69e5 // indirect
	google.golang.org/grpc v1.86.0 // indirect
	google.golang.org/protobuf v1.36.12 // indirect
)

replace dlm => ../..

replace dlm/examples => ../../examples
