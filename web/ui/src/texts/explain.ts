// The texts of the packet test's answer. They are loaded with its page, so that the first page stays small.
import { language, type Lang } from '../lib/i18n.svelte';

const en = {
  intro: 'Enter an address or a VM for one end or both. The nodes on the path of such packets say what they do with them.',
  exceptClosed: 'passes, except to closed ports',
  exceptFiltered: 'passes, except to some VMs',
  except: 'These filters keep the address away from their VMs:',
  dependsOnSender: 'depends on the sender',
  senderFilters: 'The answer depends on the sender, because of these filters:',
  closed: 'Closed ports:',
  opposite: 'In the opposite direction',
  path: (nodes: string) => `Nodes on the path: ${nodes}`,
  noPath: 'No running VM has these addresses, so all nodes were asked',
};

const ru: typeof en = {
  intro: 'Укажите адрес или машину для одной стороны или для обеих. Узлы на пути таких пакетов скажут, что они с ними делают.',
  exceptClosed: 'проходит, кроме закрытых портов',
  exceptFiltered: 'проходит, но не ко всем машинам',
  except: 'Эти фильтры не пускают адрес к своим машинам:',
  dependsOnSender: 'зависит от отправителя',
  senderFilters: 'Ответ зависит от отправителя из-за этих фильтров:',
  closed: 'Закрытые порты:',
  opposite: 'В обратную сторону',
  path: (nodes) => `Узлы на пути: ${nodes}`,
  noPath: 'Этих адресов нет у работающих машин, поэтому опрошены все узлы',
};

const all: Record<Lang, typeof en> = { en, ru };

/** The texts in the present language. */
export const explainTexts = () => all[language.lang];
