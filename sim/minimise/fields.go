package minimise

import (
	"math"
	"reflect"
	"strings"

	"dlm/sim/plan"
)

// simplifyConfig tries to remove all network faults at once, and then simplifies each field.
func (m *minimiser) simplifyConfig() {
	m.try(func(p *plan.Plan) { setHits(p, nil) })
	m.simplify(func(p *plan.Plan) any { return &p.Config })
}

// simplifyElements simplifies the fields of the remaining faults, actors and operations.
func (m *minimiser) simplifyElements() {
	for i := range m.plan.Faults {
		m.simplify(func(p *plan.Plan) any { return &p.Faults[i] })
	}
	for i := range m.plan.Actors {
		m.simplify(func(p *plan.Plan) any { return &p.Actors[i] })
		for j := range m.plan.Actors[i].Ops {
			m.simplify(func(p *plan.Plan) any { return &p.Actors[i].Ops[j] })
		}
	}
}

// simplify tries simpler values for each field of the struct that part selects. It uses reflection,
// so it covers new fields automatically.
func (m *minimiser) simplify(part func(*plan.Plan) any) {
	count := len(leaves(reflect.ValueOf(part(&m.plan)).Elem(), nil))
	for n := range count {
		field := func(p *plan.Plan) reflect.Value { return leaves(reflect.ValueOf(part(p)).Elem(), nil)[n] }
		for _, v := range simplerValues(field(&m.plan)) {
			if m.try(func(p *plan.Plan) { field(p).Set(v) }) {
				break
			}
		}
	}
}

// leaves appends the scalar fields of a struct and its nested structs to found. It skips kinds, names
// and the server's file sizes: a size of 0 selects a large default, which would slow every run.
func leaves(v reflect.Value, found []reflect.Value) []reflect.Value {
	for i := range v.NumField() {
		f := v.Field(i)
		switch name := v.Type().Field(i).Name; {
		case name == "Kind" || name == "Lock" || name == "File":
			continue
		case name != "Bytes" && strings.HasSuffix(name, "Bytes"):
			continue
		}
		switch f.Kind() {
		case reflect.Struct:
			found = leaves(f, found)
		case reflect.Bool, reflect.String, reflect.Int, reflect.Int64, reflect.Uint64:
			found = append(found, f)
		}
	}
	return found
}

// simplerValues returns the values to try for a field, simplest first.
func simplerValues(v reflect.Value) []reflect.Value {
	if v.IsZero() {
		return nil
	}
	values := []reflect.Value{reflect.Zero(v.Type())}
	switch v.Kind() {
	case reflect.Int, reflect.Int64:
		if n := v.Int(); n >= 2 && n < 10 { // probably a count
			values = append(values, reflect.ValueOf(int64(1)).Convert(v.Type()))
		}
		if n := roundDown(v.Int()); n != v.Int() {
			values = append(values, reflect.ValueOf(n).Convert(v.Type()))
		}
	case reflect.Uint64:
		if n := v.Uint(); n <= math.MaxInt64 && roundDown(int64(n)) != int64(n) {
			values = append(values, reflect.ValueOf(uint64(roundDown(int64(n)))).Convert(v.Type()))
		}
	}
	return values
}

// roundDown keeps one significant digit, for readability: 193.284784ms becomes 100ms.
func roundDown(n int64) int64 {
	if n < 0 {
		return n
	}
	unit := int64(1)
	for n/unit >= 10 {
		unit *= 10
	}
	return n / unit * unit
}
