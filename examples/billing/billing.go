// Package billing shows a fleet that writes to PostgreSQL under its tokens. Every instance of a service
// calls [Run], and together they write exactly one invoice for each order.
package billing

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"dlm/client"
)

// Schema creates the tables. The orders of a shard are numbered from 1 without gaps. A shard's row has
// the number of its last billed order, and the highest token that has worked on it.
const Schema = `
CREATE TABLE orders   (shard INT, number BIGINT, amount BIGINT NOT NULL, PRIMARY KEY (shard, number));
CREATE TABLE invoices (shard INT, number BIGINT, amount BIGINT NOT NULL);
CREATE TABLE shards   (shard INT PRIMARY KEY, billed BIGINT NOT NULL, fence BIGINT NOT NULL);
INSERT INTO shards SELECT generate_series(0, 63), 0, 0`

// Run bills this instance's share of the shards until ctx ends.
func Run(ctx context.Context, c *client.Client, db *sql.DB) error {
	return c.Divide(ctx, "orders", 64, func(ctx context.Context, shard int, l *client.Lock) error {
		return bill(ctx, l.Context(), db, shard, int64(l.Token()))
	})
}

// bill works through a shard's new orders until stop ends. Its statements use ctx, which outlasts a planned
// move, so that each is finished. Divide calls it again a second after it has returned.
func bill(stop, ctx context.Context, db *sql.DB, shard int, token int64) error {
	var billed, amount int64
	err := db.QueryRowContext(ctx,
		`UPDATE shards SET fence = $1 WHERE shard = $2 AND fence <= $1 RETURNING billed`,
		token, shard).Scan(&billed)
	for err == nil && stop.Err() == nil {
		err = db.QueryRowContext(ctx,
			`SELECT amount FROM orders WHERE shard = $1 AND number = $2`, shard, billed+1).Scan(&amount)
		if errors.Is(err, sql.ErrNoRows) {
			return nil // no new order yet
		}
		if err != nil {
			return err
		}
		err = db.QueryRowContext(ctx,
			`WITH mine AS (UPDATE shards SET billed = $3 WHERE shard = $2 AND fence = $1 RETURNING shard)
			INSERT INTO invoices SELECT shard, $3, $4 FROM mine RETURNING number`,
			token, shard, billed+1, amount).Scan(&billed)
	}
	if errors.Is(err, sql.ErrNoRows) {
		return fmt.Errorf("token %d is stale: another worker has the shard", token)
	}
	return err
}
