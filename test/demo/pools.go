package main

import (
	"fmt"

	"dlm/client"
)

func gpus() (slots []client.SlotSpec) {
	for i := range 8 {
		host, device := fmt.Sprint("ml-", 1+i/4), fmt.Sprint(i%4)
		attributes := map[string]string{"host": host, "device": device}
		slots = append(slots, client.SlotSpec{Name: host + "-gpu" + device, Attributes: attributes})
	}
	return slots
}

// devices is a lab with 200 devices in eight racks.
func devices() (slots []client.SlotSpec) {
	kinds := []struct{ model, os, version string }{
		{"pixel-7", "android", "14"},
		{"galaxy-s21", "android", "12"},
		{"iphone-15", "ios", "17.10"},
		{"iphone-13", "ios", "16.7"},
		{"ipad-10", "ios", "17.5"},
	}
	for i := range 200 {
		kind := kinds[i%len(kinds)]
		attributes := map[string]string{
			"model": kind.model, "os": kind.os, "version": kind.version, "host": fmt.Sprint("rack", 1+i/25),
		}
		slots = append(slots, client.SlotSpec{Name: fmt.Sprintf("%s-%03d", kind.model, i), Attributes: attributes})
	}
	return slots
}

var phones = []client.SlotSpec{
	{Name: "pixel-a", Attributes: map[string]string{"os": "android", "nfc": "yes", "serial": "0123"}},
	{Name: "pixel-b", Attributes: map[string]string{"os": "android", "nfc": "yes", "serial": "0456"}},
	{Name: "moto-a", Attributes: map[string]string{"os": "android", "serial": "B7"}},
	{Name: "iphone-a", Attributes: map[string]string{"os": "ios", "nfc": "yes", "serial": "C3"}},
}
