package main

import (
	"errors"
	"reflect"
	"testing"
)

func TestAudienceFlags(t *testing.T) {
	flags := oidcFlags{issuers: []string{"ci=https://ci.test"}, audiences: []string{"ci=a"}, issuerAudiences: []string{"ci=b", " ci=c=d"}}
	o, err := flags.options()
	if err != nil || o.Audience != "ci=a" || !reflect.DeepEqual(o.IssuerAudiences, map[string][]string{"ci": {"b", "c=d"}}) {
		t.Errorf("got %+v, %v", o, err)
	}
	for _, wrong := range []oidcFlags{
		{audiences: []string{"a", "b"}},
		{issuerAudiences: []string{"ci=a", "b"}},
		{issuerAudiences: []string{"ci="}},
	} {
		if _, err := wrong.options(); !errors.Is(err, errUsage) {
			t.Errorf("%+v: %v", wrong, err)
		}
	}
}
