import{l as ot,a as Mt,ab as Vt,cT as Nt,b as f,z as w,g as t,j as y,aF as nt,k as Y,m as u,ag as St,d as l,h as m,C as N,ak as G,y as S,W as qt,S as F,c as at,o as Tt,B as r,aa as st,t as Lt,c0 as Ct,D as dt,E as Pt,ah as Ot,f as rt,q as _,N as jt,at as Bt,cU as Rt,cV as Wt}from"./index-D-anfKe-.js";const zt=`code	scope	view	english	russian
address_conflict	node	/vms	a declared address is contradicted	платформа выдала указанный вручную адрес другому
allowed_mac_suspended	node	/vms	an allowed MAC address is in use elsewhere	разрешённый MAC-адрес ВМ занят
app_certificate	fleet	/apps	an app has no certificate	приложению не выдан сертификат
app_copy_overdue	fleet	/apps	the daily copy of a volume is overdue	ежедневная копия тома просрочена
app_crashing	fleet	/apps	an app keeps crashing	приложение падает снова и снова
app_entry_down	fleet	/apps	apps have no working entry host	у приложений нет работающего входного хоста
app_host_leaving	fleet	/apps	an app host can't leave	хост приложений не может уйти
app_host_outdated	fleet	/apps	a host must be upgraded	хост нужно обновить
app_short	fleet	/apps	an app has too few replicas	у приложения слишком мало реплик
app_volume_full	fleet	/apps	an app's volume is nearly full	том приложения почти заполнен
audit_failing	node	/nodes/ID	the audit log can't be written	журнал аудита не пишется на диск
backlog_drops	node	/nodes/ID	the kernel drops received packets	ядра процессора теряют пакеты
backup_failing	node	/backups	a backup has failed	не удалось создать резервную копию
backup_overdue	fleet	/backups	the backup is overdue	резервная копия не создана в срок
billing_accounts	fleet	/billing	two billing systems share a client number	в двух биллингах есть клиенты с одним номером
billing_limit	fleet	/billing	billing has reached its hourly limit	биллинг заблокировал предельное число клиентов за час
block_inherited	node	/blacklist	a blocked address has a new holder	заблокированный адрес перешёл к другому клиенту
blocked_address_moved	fleet	/vms	a block has ended because its address moved	блокировка закончилась: адрес перешёл к другой машине
boot_ruleset_failing	node	/nodes/ID	the rules for the next boot can't be saved	правила для следующей загрузки не сохраняются
boot_wait_expired	node	/nodes/ID	VMs started before their blocks were ready	после загрузки узла машины запустились, не дождавшись агента
bypassed	fleet	/nodes	an emergency bypass is on	включён аварийный обход: блокировки не действуют
canary_failing	node	/nodes/ID	test packets can't verify the blocks	проверка блокировок пакетами не удаётся
canary_passes	node	/nodes/ID	blocked packets pass	пакет, который должен быть отброшен, прошёл
cannot_commit	node	/nodes	the leader can't commit changes	лидер не может записывать изменения
cannot_write	node	/nodes	the leader can't accept changes	лидер не принимает изменения: не удаётся сверить часы
ceilings_unreported	node	/incidents	too many VMs exceed traffic thresholds	не все превышения порогов трафика учтены
certificate_expiring	node	/nodes/ID	the node's certificate expires soon	сертификат узла скоро истечёт
clock_offset	node	/nodes/ID	the clock is wrong	часы идут неверно
config_differs	node	/nodes/ID	the config differs from the fleet's	конфигурация узлов различается
conntrack_full	node	/nodes/ID	the conntrack table is nearly full	таблица соединений почти заполнена
contact_frozen	fleet	/accounts	newer contact data is ignored	новые контакты клиента не применяются из-за прежнего импорта или правки
cpu_busy	node	/nodes/ID	all cores are busy	процессор загружен
cpu_pressure	node	/nodes/ID	tasks wait for cores	задачи ждут процессора
disk_full	node	/nodes/ID	a disk is nearly full	на диске кончается место
disk_slow	node	/nodes/ID	a disk is slow	диск отвечает медленно
encryption_unavailable	node	/nodes/ID	a node can't encrypt tunnels	узел не может шифровать туннели
exceptions_full	node	/exemptions	a block has too many exemptions	в блокировке нет места для исключений
exemption_ineffective	fleet	/exemptions	an exemption has no effect	адрес ВМ заблокирован, несмотря на исключение
feature_disabled	node	/nodes/ID	features are turned off	модули отключены в настройках узла
feature_failed	node	/nodes/ID	a feature has crashed	модуль перезапущен после сбоя
feature_quarantined	node	/nodes/ID	a feature is off after repeated crashes	модуль остановлен после повторных сбоев
feature_stuck	node	/nodes/ID	a feature is stuck	модуль завис
files_damaged	node	/nodes/ID	a stored file is damaged	файлы повреждены
files_not_copied	node	/nodes/ID	files have too few replicas	у файлов слишком мало реплик
files_not_saved	node	/nodes/ID	files can't be saved	файлы не сохраняются
flowtable	node	/nodes/ID	a flowtable bypasses the blocks	чужая flowtable пропускает пакеты мимо правил
gate_open	node	/incidents	a gate is not enforced	узел пропускает к ВМ всех, а не только её клиентов
gossip_blocked	fleet	/nodes	gossip does not reach some nodes	узлы работают, но их порт gossip недоступен
gossip_late	node	/nodes/ID	gossip is slow	узел с опозданием узнаёт, какие узлы работают
guest_not_ready	node	/nodes/ID	an arriving VM has no network	сеть для переезжающей ВМ не готова
heartbeat_failing	node	/nodes/ID	the external watchdog is unreachable	не отвечает внешний сторож, который следит за кластером
inventory_failing	node	/nodes/ID	the hypervisor can't be read	гипервизор не читается
inventory_off	node	/nodes/ID	the hypervisor's VMs are not known	гипервизор работает, но драйвер не выбран
io_pressure	node	/nodes/ID	tasks wait for disks	задачи ждут дисков
kernel_behind	node	/nodes/ID	changes of blocks are not in force	новые правила не применяются в ядре
kernel_drift	node	/nodes/ID	another program changed the rules	другая программа изменила правила Palisade
kernel_lacks	node	/nodes/ID	the kernel lacks a kind of block	в ядре нет того, что нужно блокировке
known_harm	fleet	/blacklist	customers are wrongly blocked or unblocked	клиенты ошибочно заблокированы или разблокированы
leader_unreachable	node	/nodes/ID	the leader is unreachable	узел не может подключиться к лидеру
list_restricts_vms	fleet	/lists	a blocked list contains your own VMs	список ограничивает ваши собственные ВМ
list_source_failing	fleet	/lists	a feed can't be loaded	список не загружается из источника
list_used_both_ways	fleet	/lists	a feed serves both to drop and to allow	один источник и запрещает, и разрешает
lists_behind	node	/nodes/ID	changes of lists are not in force	новые списки не применяются в ядре
loop_failing	node	/nodes/ID	a background task keeps failing	фоновая задача постоянно завершается ошибкой
managed_nic_tunneled	node	/vms	a platform's NIC has an unrequested tunnel	ВМ подключена через туннель, хотя её сетью управляет платформа
memory_low	node	/nodes/ID	memory is low	кончается память
memory_pressure	node	/nodes/ID	tasks wait for memory	задачи ждут памяти
network_unenforceable	node	/nodes/ID	a VM's blocks can't be enforced	пакеты ВМ не проходят через правила узла
neutron_unread	node	/nodes/ID	Neutron can't be read	не удаётся прочитать адреса из Neutron
nic_loss	node	/nodes/ID	a NIC loses packets	сетевая карта теряет пакеты
no_quorum	node	/nodes	there is no quorum	нет лидера, записать ничего нельзя; запустите узлы с голосом, а если они потеряны — palisade recover
node_silent	node	/nodes/ID	the agent does not answer	узел не отвечает
notify_failing	fleet	/messages	notifications are not delivered	уведомления не отправляются
notify_rule_older	fleet	/messages	a notification rule omits new incidents	правило старше некоторых видов инцидентов и не сообщает о них
notify_undecided	fleet	/nodes	notifications can't be queued	уведомления о новых событиях не отправляются
owners_unrecorded	fleet	/nodes	changes of owners are not recorded	не записывается, чьи ВМ и адреса
page_failing	node	/nodes/ID	the suspension page does not work	страница-заглушка не показывается
paid_but_blocked	fleet	/billing	a paying customer is blocked as unpaid	услуга оплачена, но ВМ заблокирована за неуплату
peers_behind	fleet	/nodes	some nodes do not apply changes	некоторые узлы на связи, но не получают изменений
peers_silent	node	/nodes	some nodes do not answer	некоторые узлы не отвечают
policy_ineffective	fleet	/policies	a policy does not apply	политика не применяется
policy_limit	fleet	/policies	policies have reached their hourly limit	политика дошла до своего предела и ждёт решения
policy_older	fleet	/policies	a policy omits new kinds of incidents	политика старше некоторых видов инцидентов и для них только предлагает
record_held	node	/nodes	the SQL database can't be written	база данных не принимает записи
record_lost	node	/nodes	samples for the database were lost	часть записей для базы данных потеряна
records_full	node	/nodes	a kind of record has reached its limit	достигнут предел числа записей
release_skipped	node	/nodes	an upgrade has skipped a release	при обновлении пропущен выпуск
report_urgent	node	/reports	an urgent abuse report waits	срочная жалоба ждёт администратора
reports_refused	node	/reports	abuse reports were refused	для жалоб не хватает места
reports_waiting	node	/reports	abuse reports wait for a decision	жалобы ждут решения
rotation_unfinished	fleet	/nodes	a key rotation has not finished	замена ключей не завершена
safe_mode	node	/nodes/ID	the agent runs in safe mode	агент работает в безопасном режиме после повторных падений
second_address	node	/nodes/ID	a moved VM's second address does not work	второй адрес ВМ не работает
server_blocked	node	/blacklist	a block cuts off a required server	заблокирован сервер, который нужен узлу
service_addresses	fleet	/billing	an address from billing is ignored	адрес из биллинга не учитывается
service_down	node	/nodes/ID	a required service is down	нужная служба не работает
service_unbound	fleet	/billing	a service and its VM do not match	услуга не привязана к своей ВМ, или у ВМ другой владелец
snapshot_failing	node	/nodes/ID	a snapshot of the state can't be written	не удаётся записать снимок состояния
softirq_busy	node	/nodes/ID	a core is overloaded with packets	одно ядро процессора перегружено пакетами
sources_pass	node	/blacklist	blocked senders still reach a VM	заблокированные отправители доходят до машины
spread_failing	node	/nodes/ID	packets are not spread over cores	пакеты не распределяются по ядрам процессора
start_incomplete	node	/nodes/ID	the agent has not started completely	порт, файл или внешний сервис недоступен с момента запуска
state_behind	node	/nodes/ID	the state is behind the leader's	узел отстаёт от лидера
state_differs	node	/nodes/ID	the state differs from the majority's	состояние узла отличается от состояния большинства
state_disputed	node	/nodes	nodes disagree about the state	состояния узлов различаются, и большинства нет
state_halted	node	/nodes/ID	the agent is too old for the fleet	узлу нужна более новая версия
state_time_ahead	node	/nodes	the fleet's time is ahead of the clocks	время в данных кластера опережает часы
store_set_aside	node	/nodes/ID	a copy of the Raft log was set aside	повреждённое хранилище отложено
store_slow	node	/nodes/ID	the disk of the Raft log is slow	хранилище отвечает медленно
syn_proxy_impossible	node	/incidents	the SYN proxy does not work	узел не может отвечать на запросы соединений за ВМ
sync_refused	fleet	/billing	a billing sync was partly refused	список из биллинга принят не целиком
sync_stopped	fleet	/billing	a billing sync has stopped	регулярная синхронизация с биллингом остановилась
tls_cert_expiring	node	/nodes/ID	a TLS certificate needs renewal	ваш сертификат TLS скоро истечёт или уже истёк
tls_cert_unreadable	node	/nodes/ID	a TLS certificate is unreadable	обновлённый сертификат TLS не читается
token_ending	fleet	/access	an API token needs rotation	токен, которым пользуются, скоро истечёт
tunnel_in_clear_text	node	/vms	a moved VM's tunnel is not encrypted	туннель переехавшей ВМ не зашифрован
upgrade_unfinished	fleet	/nodes	an upgrade has not been finished	обновление не завершено
uplink_full	node	/traffic	an uplink is saturated	внешний канал заполнен
upstream_failing	node	/nodes	the upstream router lacks routes	внешний маршрутизатор не отбрасывает то, что должен
vm_address_shared	node	/vms	VMs of two accounts have the same address	у двух ВМ один адрес
vm_addresses_unread	node	/nodes/ID	addresses of VMs can't be read	адреса ВМ не читаются
vm_changed_client	fleet	/vms	a VM has kept a former client's settings	ВМ перешла к другому клиенту с прежними настройками
vm_left_segment	node	/vms	a moved VM may need a tunnel	ВМ переехала без туннеля и, возможно, потеряла сеть
vm_not_connected	node	/nodes/ID	a moved VM can't reach its subnet	ВМ из другой подсети не подключена
vm_owner_restored	node	/vms	a VM's owner tag may be outdated	тег владельца ВМ мог вернуться из снимка
vm_prefix_conflict	node	/nodes/ID	prefixes of VM ids conflict	префиксы id ВМ не соответствуют кластерам
vm_runs_twice	node	/vms	a VM runs on two nodes	ВМ работает на двух узлах
vm_sold_blocked	fleet	/blacklist	a sold VM is still blocked	проданная ВМ осталась заблокированной
vm_successor	fleet	/vms	a VM may have replaced another	ВМ заменила другую или осталась без владельца
vm_unbilled	fleet	/billing	a VM runs without a service	ВМ работает, хотя её услуга завершена
watch_only	node	/nodes/ID	watch-only mode is on	узел только наблюдает: блокировки не действуют
`,it="/nodes/ID";function At(s){const[n="",p,v="",c="",a=""]=s.split("	");return[n,{fleet:p==="fleet",view:v,name:{en:c,ru:a}}]}const Ut=new Map(zt.trim().split(`
`).slice(1).map(At)),lt=s=>Ut.get(s)??{fleet:!1,view:it,name:{en:s,ru:s}};function ct({code:s,reports:n}){const{view:p}=lt(s);return p!==it?p:n.length>1?"/nodes":`/nodes/${encodeURIComponent(n[0].node)}`}function Et(s){const n=ct(s);return/^\/(nodes|billing)/.test(n)?n:`${n}?problem=${s.code}`}function Ft({reports:s}){const n=s[0].text.split(". "),v=n.slice(1).map((a,i)=>n.slice(i+1).join(". ")).find(a=>s.every(i=>i.text.endsWith(`. ${a}`)))??"",c=new Map;for(const a of s){const i=a.text.slice(0,a.text.length-v.length).trim();c.set(i,[...c.get(i)??[],a.node])}return{findings:[...c].map(([a,i])=>({nodes:i,text:a})),advice:v}}const Qt={advice:"What to do",nodes:s=>`${s} nodes`,reportedBy:"Reported by",open:s=>`Open ${s}`},Yt={advice:"Что делать",nodes:s=>`узлов: ${s}`,reportedBy:"Сообщает",open:s=>`Открыть: ${s}`},Gt={en:Qt,ru:Yt},Ht=()=>Gt[ot.lang],Q=(s,n=dt)=>{var p=G(),v=S(p);at(v,18,n,c=>c,(c,a,i)=>{var L=Jt(),h=S(L,!0),q=f(h),I=m(q);{let D=r(()=>rt.nodeName(a));jt(I,{get text(){return t(D)},max:40})}y(D=>{u(h,t(i)?", ":""),Y(q,"href",D)},[()=>Bt("nodes",a)]),l(c,L)}),l(s,p)};var Jt=_(" <a><!></a>",1),Kt=_('<a class="btn"> </a>'),Xt=_("<!> <!>",1),Zt=_(" <!>",1),$t=_('<p class="small finding s-1mskxsm" lang="en"><!></p>'),te=_('<p data-cure="" class="s-1mskxsm"> </p>'),ee=_('<p data-cure="" lang="en" class="s-1mskxsm"><!></p>'),ne=_('<p class="s-1mskxsm"><!>: <span lang="en"><!></span></p>'),se=_('<p class="muted s-1mskxsm"> <!></p>'),oe=_('<p class="small muted s-1mskxsm"> </p>'),ae=_('<div><strong> </strong> <span class="small muted"><!> <!></span> <!> <details class="small s-1mskxsm"><summary class="muted s-1mskxsm"> </summary> <!> <!> <p class="muted s-1mskxsm"><code> </code></p></details> <!></div>');function de(s,n){Mt(n,!0);const p=Vt(n,"acknowledgement",3,""),v=3,c=4e3,a=r(()=>Ht()),i=r(()=>lt(n.group.code)),L=r(()=>st(t(i).name[ot.lang],100).replace(/^./,g=>g.toUpperCase())),h=r(()=>n.group.reports.map(g=>g.node)),q=r(()=>Ft(n.group)),I=r(()=>t(q).findings),D=r(()=>t(q).advice),H=r(()=>Lt().errors.own?.problems[n.group.code]),J=r(()=>n.group.reports.flatMap(g=>g.since??[]).sort()[0]),K=r(()=>ct(n.group)),O=r(()=>Wt.find(g=>g.to===t(K))),X=r(()=>t(K)===nt.path),ft=r(()=>!t(X)&&Rt(t(O)?.scope??"viewer")),pt=r(()=>n.group.urgent?"bad":"warn");{const g=j=>{var B=Xt(),x=S(B);{var C=M=>{var V=Kt(),W=N(V,!0);y((z,A)=>{Y(V,"href",z),u(W,A)},[()=>Et(n.group),()=>t(a).open(t(O)?Ot(t(O).nav):st(rt.nodeName(t(h)[0]),24))]),l(M,V)};w(x,M=>{t(ft)&&M(C)})}var R=f(x,2);Ct(R,()=>n.action??dt),l(j,B)};let _t=r(()=>p()?"muted":t(pt));Nt(s,{icon:"warn",get look(){return t(_t)},kind:"problem",buttons:g,children:(j,B)=>{var x=ae(),C=m(x),R=N(C,!0),M=f(C,2),V=m(M);{var W=e=>{var o=G(),d=S(o);{var b=k=>{var T=Pt();y(E=>u(T,E),[()=>t(a).nodes(t(h).length)]),l(k,T)},P=k=>{Q(k,()=>t(h))};w(d,k=>{t(h).length>v?k(b):k(P,-1)})}l(e,o)};w(V,e=>{t(i).fleet||e(W)})}var z=f(V,2);{var A=e=>{var o=Zt(),d=S(o,!0),b=f(d);qt(b,{get at(){return t(J)},relative:!0}),y(()=>u(d,t(i).fleet?"":"· ")),l(e,o)};w(z,e=>{t(J)&&e(A)})}var Z=f(M,2);{var ut=e=>{var o=$t(),d=m(o);F(d,{get text(){return t(I)[0].text},max:c}),l(e,o)};w(Z,e=>{t(I).length===1&&e(ut)})}var U=f(Z,2),$=m(U),mt=N($,!0),tt=f($,2);{var vt=e=>{var o=te(),d=N(o,!0);y(()=>u(d,t(H))),l(e,o)},ht=e=>{var o=ee(),d=m(o);F(d,{get text(){return t(D)},max:c}),l(e,o)};w(tt,e=>{t(H)?e(vt):t(D)&&e(ht,1)})}var et=f(tt,2);{var gt=e=>{var o=G(),d=S(o);at(d,17,()=>t(I),b=>b.text,(b,P)=>{var k=ne(),T=m(k);Q(T,()=>t(P).nodes);var E=f(T,2),xt=m(E);F(xt,{get text(){return t(P).text},max:c}),l(b,k)}),l(e,o)},bt=e=>{var o=se(),d=m(o),b=f(d);Q(b,()=>t(h)),y(()=>u(d,`${t(a).reportedBy??""} `)),l(e,o)};w(et,e=>{t(I).length>1?e(gt):(t(i).fleet||t(h).length>v)&&e(bt,1)})}var kt=f(et,2),wt=m(kt),yt=N(wt,!0),It=f(U,2);{var Dt=e=>{var o=oe(),d=N(o,!0);y(()=>u(d,p())),l(e,o)};w(It,e=>{p()&&e(Dt)})}y(e=>{Y(x,"data-problem",n.group.code),u(R,t(L)),St(U,"open",e),u(mt,t(a).advice),u(yt,n.group.code)},[()=>t(X)||nt.path.startsWith("/nodes/")]),l(j,x)},$$slots:{buttons:!0,default:!0}})}Tt()}const ie=Object.freeze(Object.defineProperty({__proto__:null,default:de},Symbol.toStringTag,{value:"Module"}));export{de as P,ie as a,lt as d};
