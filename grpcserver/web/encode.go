package web

import (
	"net/http"
	"strconv"
)

// plainBatch returns what encoding/json would write for a batch whose results have only numbers, as
// nearly all do. It returns nil for any other response.
func plainBatch(out any) []byte {
	batch, ok := out.(*batchOut)
	if !ok {
		return nil
	}
	b := make([]byte, 0, 128+48*len(batch.Results))
	b = append(append(b, `{"mailbox":"`...), batch.Mailbox...) // both are from rand.Text
	b = append(append(b, `","leader":"`...), batch.Leader...)
	b = append(b, `","results":[`...)
	for i := range batch.Results {
		o := &batch.Results[i]
		if o.Status > http.StatusAccepted || len(o.Slots)+len(o.Named)+len(o.Lost)+len(o.Also) > 0 {
			return nil
		}
		if i > 0 {
			b = append(b, ',')
		}
		b = strconv.AppendInt(append(b, `{"status":`...), o.Status, 10)
		b = appendUnlessZero(b, `,"token":`, o.Token)
		b = appendUnlessZero(b, `,"held_ms":`, uint64(o.HeldMS))
		b = appendUnlessZero(b, `,"limit_ms":`, uint64(o.LimitMS))
		b = appendUnlessZero(b, `,"offset":`, o.Offset)
		b = appendUnlessZero(b, `,"deadline_ms":`, o.DeadlineMS)
		b = appendUnlessZero(b, `,"stamp_ms":`, o.StampMS)
		b = appendUnlessZero(b, `,"drift_ppm":`, o.DriftPPM)
		b = append(b, '}')
	}
	return append(b, "]}\n"...)
}

func appendUnlessZero(b []byte, field string, n uint64) []byte {
	if n == 0 {
		return b
	}
	return strconv.AppendUint(append(b, field...), n, 10)
}
