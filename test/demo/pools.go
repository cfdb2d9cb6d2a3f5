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

var phones = []client.SlotSpec{
	{Name: "pixel-a", Attributes: map[string]string{"os": "android", "nfc": "yes", "serial": "0123"}},
	{Name: "pixel-b", Attributes: map[string]string{"os": "android", "nfc": "yes", "serial": "0456"}},
	{Name: "moto-a", Attributes: map[string]string{"os": "android", "serial": "B7"}},
	{Name: "iphone-a", Attributes: map[string]string{"os": "ios", "nfc": "yes", "serial": "C3"}},
}
