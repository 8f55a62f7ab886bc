package kinds

// Russian returns the Russian units of the kinds of incident, with keys such as "unit mail". The English units are in package incident.
func Russian() map[string]string {
	return map[string]string{
		"unit reflection":      "пакетов/с",
		"unit syn_flood":       "соединений/с",
		"unit fragments":       "пакетов/с",
		"unit icmp_flood":      "пакетов/с",
		"unit udp_flood":       "пакетов/с",
		"unit flood_in":        "пакетов/с",
		"unit volume_in":       "Мбит/с",
		"unit spread_in":       "% от порога",
		"unit mail":            "соединений/мин",
		"unit guessing":        "соединений/мин",
		"unit reflection_out":  "пакетов/с",
		"unit syn_flood_out":   "соединений/с",
		"unit scan":            "соединений/с",
		"unit fragments_out":   "пакетов/с",
		"unit icmp_flood_out":  "пакетов/с",
		"unit udp_flood_out":   "пакетов/с",
		"unit flood_out":       "пакетов/с",
		"unit volume_out":      "Мбит/с",
		"unit traffic_day":     "ГБ за день",
		"unit traffic_month":   "ГБ за месяц",
		"unit quota_near":      "ГБ",
		"unit quota_used":      "ГБ",
		"unit report_guessing": "соединений с SSH и RDP за пять минут",
		"unit report_mail":     "соединений с почтовыми серверами за пять минут",
		"unit report_scan":     "соединений без ответа за пять минут",
	}
}
