package grpcserver

import (
	"net"
	"testing"
	"testing/synctest"
)

func TestHTTPRemovesOneReason(t *testing.T) {
	inPhoneLab(t, func(t *testing.T, _ *running, u httpUser) {
		disable, enable := phonesPool+"/disable", phonesPool+"/enable"
		u.must("/v1/sessions", fields{}).wantParts(t, 200, `"slot_reasons"`)
		u.post(disable, fields{"names": []string{"pixel"}, "why": "battery", "by": "ann"}).wantParts(t, 200, `"changed":[0]`)
		u.post(disable, fields{"select": "name!=", "why": "hub", "by": "bob"}).wantParts(t, 200, `"changed":[0,2]`)
		u.get(phonesPool).wantParts(t, 200, `"why":"battery; hub","by":"ann"`, `"reasons":[{"why":"battery","by":"ann"`, `{"why":"hub","by":"bob"`)
		u.post(phonesLock+"/acquire", fields{"selector": "name=pixel", "wait": "0s"}).wantParts(t, 423, `disabled for \"battery\", \"hub\"`)
		for _, body := range []fields{
			{"whole_pool": true},
			{"select": "name=pixel"},
			{"select": "", "all": true},
			{"why": "hub"},
			{"slot": 0, "why": "hub", "all": true},
			{"slot": 0, "whole_pool": true, "all": true},
		} {
			u.post(enable, body).wantParts(t, 400, "invalid")
		}
		u.post(enable, fields{"select": "name=nokia", "why": "hub"}).wantParts(t, 404, "no slot")
		u.post(enable, fields{"whole_pool": true, "why": "hub"}).wantParts(t, 200, `"changed":[0,2]`)
		u.get(phonesPool).wantParts(t, 200, `"in_service":1`, `"disabled":[{"slot":0,"why":"battery"`)
		u.must(disable, fields{"slot": 0})
		u.post(enable, fields{"slot": 0, "why": ""}).wantParts(t, 200, `"changed":[0]`)
		u.must(disable, fields{"slot": 0})
		u.must(enable, fields{"slot": 0})
		u.get(phonesPool).wantParts(t, 200, `"disabled":[]`)
	})
}

func TestHTTPReasonsFailOnAnOlderCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := pipes{make(chan net.Conn), make(chan struct{})}
		s := startOn(t, Options{Dir: t.TempDir(), CompatibleWith: "0.11"}, l, l.dial)
		defer s.stop()
		u := s.httpUser()
		defer u.c.CloseIdleConnections()
		u.must(phonesPool+"/apply", "{"+phonesJSON+"}")
		u.must("/v1/sessions", fields{}).wantParts(t, 200, `"comparisons"]`)
		u.must(phonesPool+"/disable", fields{"slot": 0, "why": "battery"})
		u.post(phonesPool+"/disable", fields{"select": "name!=", "why": "hub"}).wantParts(t, 501, "only one reason")
		u.post(phonesPool+"/enable", fields{"slot": 0, "why": "hub"}).wantParts(t, 501, "only one reason")
		u.get(phonesPool).wantParts(t, 200, `"in_service":1`, `"reasons":[{"why":"battery"`)
	})
}

func TestHTTPRefusalNamesTheHolder(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, _ *running, u httpUser) {
		u.must("/v1/locks/l/acquire", fields{"label": "api", "value": "secret"})
		u.post("/v1/locks/l/acquire", fields{"wait": "0s"}).wantParts(t, 423, `"held by \"api\" for `, `, 0 waiters"`)
		u.post("/v1/locks/l/acquire", fields{"wait": "2s"}).wantParts(t, 423, `held by \"api\" for 2s`)
	})
}
