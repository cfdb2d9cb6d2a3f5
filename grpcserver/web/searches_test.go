package web

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// 500 pages refresh for a minute, and a search takes 50 ms.
func TestOpenPagesShareSearches(t *testing.T) {
	for _, c := range []struct{ teams, most int }{{1, 21}, {3, 63}, {500, 125}} {
		synctest.Test(t, func(t *testing.T) {
			shared, end := newSharedSearches(), time.Now().Add(time.Minute)
			var searches atomic.Int64
			var pages sync.WaitGroup
			for page := range 500 {
				team := fmt.Sprint(page % c.teams)
				search := func() *deadlockSearch {
					searches.Add(1)
					time.Sleep(50 * time.Millisecond)
					return &deadlockSearch{Doubt: team}
				}
				pages.Go(func() {
					time.Sleep(time.Duration(page) * 4 * time.Millisecond)
					for ; time.Now().Before(end); time.Sleep(2 * time.Second) {
						if got := shared.get(t.Context(), []string{team}, search); got != nil && got.Doubt != team {
							t.Errorf("team %s got the result of team %s", team, got.Doubt)
						}
					}
				})
			}
			pages.Wait()
			if n := int(searches.Load()); n > c.most || n < c.most/2 {
				t.Errorf("%d teams caused %d searches, want %d to %d", c.teams, n, c.most/2, c.most)
			}
			time.Sleep(2 * searchLifetime)
			for key := range shared.results.Range {
				t.Errorf("the result for %s has outlived the pages", key)
			}
		})
	}
}

// readsAll answers as to a caller who may read every lock.
type readsAll struct{ Calls }

func (readsAll) Query(context.Context, *dlmv1.Read) (*dlmv1.ReadAnswer, error) {
	return &dlmv1.ReadAnswer{Browse: &dlmv1.BrowseAnswer{MayRead: []string{"*"}}}, nil
}

func TestSearchIsDroppedIfPermissionsChange(t *testing.T) {
	h := New(Options{Calls: readsAll{}})
	for before, kept := range map[string]bool{"*": true, "team/*": false} {
		if got := h.searchDeadlock(t.Context(), []string{before}); (got != nil) != kept {
			t.Errorf("from %s to *: got %v", before, got)
		}
	}
}
