package grpcserver

import "testing"

func TestYieldingOutlastsAFewSmallBatches(t *testing.T) {
	var d crowdDetector
	if d.observe(crowdPeers - 1) {
		t.Fatal("the loop yields for a few connections")
	}
	turns := 0
	for peers := crowdPeers; d.observe(peers) && turns <= crowdTurns; peers = 1 {
		turns++
	}
	if turns != crowdTurns {
		t.Errorf("the loop yields for %d turns after a large batch, want %d", turns, crowdTurns)
	}
}

func TestOneProcessorYieldsAfterAnyBatch(t *testing.T) {
	d := crowdDetector{syncBlocksReads: true}
	if !d.observe(1) {
		t.Error("the loop does not yield, so no larger batch can form")
	}
}
