package kinds

// Russian returns the name of each kind under "kind " and its id, and its unit under "unit " and its id. Package incident has the English
// ones.
func Russian() map[string]string {
	return map[string]string{
		"kind reflection": "отражённая атака", "unit reflection": "пакетов/с",
		"kind syn_flood": "SYN-флуд", "unit syn_flood": "соединений/с",
		"kind fragments": "флуд фрагментами", "unit fragments": "пакетов/с",
		"kind icmp_flood": "ICMP-флуд", "unit icmp_flood": "пакетов/с",
		"kind udp_flood": "UDP-флуд", "unit udp_flood": "пакетов/с",
		"kind flood_in": "слишком много пакетов к ней", "unit flood_in": "пакетов/с",
		"kind volume_in": "слишком большой трафик к ней", "unit volume_in": "Мбит/с",
		"kind spread_in": "ковровая атака", "unit spread_in": "% от порога",
		"kind mail": "массовая рассылка почты", "unit mail": "соединений/мин",
		"kind guessing": "подбор паролей", "unit guessing": "соединений/мин",
		"kind reflection_out": "используется как отражатель", "unit reflection_out": "пакетов/с",
		"kind syn_flood_out": "исходящий SYN-флуд", "unit syn_flood_out": "соединений/с",
		"kind scan": "сканирование портов", "unit scan": "соединений/с",
		"kind fragments_out": "исходящий флуд фрагментами", "unit fragments_out": "пакетов/с",
		"kind icmp_flood_out": "исходящий ICMP-флуд", "unit icmp_flood_out": "пакетов/с",
		"kind udp_flood_out": "исходящий UDP-флуд", "unit udp_flood_out": "пакетов/с",
		"kind flood_out": "слишком много пакетов от неё", "unit flood_out": "пакетов/с",
		"kind volume_out": "слишком большой трафик от неё", "unit volume_out": "Мбит/с",
		"kind traffic_day": "трафик за день выше предела", "unit traffic_day": "ГБ за день",
		"kind traffic_month": "трафик за месяц выше предела", "unit traffic_month": "ГБ за месяц",
		"kind quota_near": "израсходовано 80 % квоты трафика", "unit quota_near": "ГБ",
		"kind quota_used": "квота трафика исчерпана", "unit quota_used": "ГБ",
		"kind report_guessing": "жалоба на подбор паролей", "unit report_guessing": "соединений с SSH и RDP за пять минут",
		"kind report_mail": "жалоба на спам", "unit report_mail": "соединений с почтовыми серверами за пять минут",
		"kind report_scan": "жалоба на сканирование портов", "unit report_scan": "соединений без ответа за пять минут",
		"kind report_flood":       "жалоба на флуд",
		"kind report_phishing":    "жалоба на фишинг",
		"kind report_malware":     "жалоба на вредоносные программы",
		"kind report_copyright":   "жалоба на нарушение авторских прав",
		"kind report_child_abuse": "жалоба на насилие над детьми",
		"kind report_other":       "жалоба",
	}
}
