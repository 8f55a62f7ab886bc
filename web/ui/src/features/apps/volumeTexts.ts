// The texts about what an app's volume keeps and hides. They are loaded with its page, so that the first page stays small.
import { language, type Lang } from '../../lib/i18n.svelte';

const en = {
  warnings: {
    files_lost:
      'The image declares no VOLUME for data, so all that the app writes is lost with each update, and when its app host leaves. ' +
      'If it stores data, as Redis does in /data, it needs a volume for that folder.',
    folder_not_kept: 'What the app writes to these folders is lost with each update, although the image declares them:',
    files_hidden: 'The app runs with old files, because its volume hides those that the image has changed:',
    files_remain: 'The volume keeps files that the image no longer has:',
    volume_reused: 'The app has taken over the kept volume of the deleted app, with its variables and files.',
    volume_grows: 'That volume is enlarged, and cannot shrink again.',
  },
  notCompared: 'The image could not be compared with the volume, which may hide changed files.',
  andMore: (n: number) => `and ${n} more`,
  oneReplica: 'An app with a volume has one replica. Visitors can reach it through several entry hosts.',
  noVolume: 'None. What the app writes is lost with each update, and when its app host leaves.',
  foldersHint: 'What the app writes elsewhere is lost with each update. Some images, such as Redis and Valkey, declare no folder.',
  takesOver: (folders: string, size: string) =>
    `A deleted app with this name has left a volume: ${folders}, ${size}. With the same account and one of these folders, the new app ` +
    'takes it over, with the variables and files. To start empty, choose another name, or delete the kept volume first.',
  enlarges: 'The size that you have given enlarges that volume. It cannot shrink again.',
  imageFiles: 'Image’s changed files',
  imageFilesAsk: 'When an image changes files that the volume hides:',
  choices: {
    copy: 'Copy the volume, then write these files into it. Nothing is deleted',
    keep: 'Leave the volume’s old files, and warn',
  },
  notChosen: 'Not chosen yet',
  needChoice: 'The volume would hide files that differ between the versions. Choose what happens to them; the app remembers that.',
  noNewFolders: 'Do not keep further folders that images declare. What the app writes there is lost with each update',
  discard: 'Delete what the app has written to declared folders outside its volume. I have saved what I need',
  failover: 'If its app host is away',
  failoverStates: { on: 'The app starts elsewhere, without these files', off: 'The app waits for it, unless the volume is empty' },
  failoverAsk: 'The volume has only temporary folders. If its app host is paused or lost, start the app elsewhere without their files',
};

const ru: typeof en = {
  warnings: {
    files_lost:
      'Образ не объявляет VOLUME для данных, поэтому всё, что запишет приложение, пропадёт при обновлении или уходе хоста. ' +
      'Если оно хранит данные, как Redis в /data, ему нужен том с этой папкой.',
    folder_not_kept: 'Всё, что приложение запишет в эти папки, пропадёт при обновлении, хотя образ их объявляет:',
    files_hidden: 'Приложение работает со старыми файлами: том скрывает те, что изменились в образе:',
    files_remain: 'В томе остаются файлы, которых в образе больше нет:',
    volume_reused: 'Приложение получило сохранённый том удалённого приложения, его переменные и файлы.',
    volume_grows: 'Этот том увеличивается, и уменьшить его будет нельзя.',
  },
  notCompared: 'Не удалось сравнить образ с томом: том может скрывать изменённые файлы.',
  andMore: (n) => `и ещё ${n}`,
  oneReplica: 'У приложения с томом одна реплика. Посетители могут попадать к ней через несколько входных хостов.',
  noVolume: 'Нет. Всё, что запишет приложение, пропадёт при обновлении или уходе хоста.',
  foldersHint: 'Всё, что записано в другие папки, пропадёт при обновлении. Некоторые образы, например Redis и Valkey, папок не объявляют.',
  takesOver: (folders, size) =>
    `От удалённого приложения с этим именем остался том: ${folders}, ${size}. Если совпадут клиент и одна из этих папок, новое ` +
    'приложение получит том, переменные и файлы. Чтобы начать с нуля, выберите другое имя или сначала удалите сохранённый том.',
  enlarges: 'Указанный размер увеличит этот том. Уменьшить его будет нельзя.',
  imageFiles: 'Изменённые файлы образа',
  imageFilesAsk: 'Когда в образе меняются файлы, которые скрывает том:',
  choices: {
    copy: 'Сделать копию тома и записать в него эти файлы. Ничего не удаляется',
    keep: 'Оставить в томе старые файлы и предупредить',
  },
  notChosen: 'Ещё не выбрано',
  needChoice: 'Том скроет файлы, которыми различаются версии. Выберите, что с ними делать; приложение запомнит выбор.',
  noNewFolders: 'Не хранить новые папки, которые объявляют образы. Записанное в них пропадёт при обновлении',
  discard: 'Удалить то, что приложение записало в объявленные папки вне тома. Всё нужное сохранено',
  failover: 'Если хост недоступен',
  failoverStates: { on: 'Приложение запускается на другом, без этих файлов', off: 'Приложение ждёт его, если том не пуст' },
  failoverAsk: 'В томе только временные папки. Если хост приостановлен или потерян, запускать приложение на другом без их файлов',
};

const all: Record<Lang, typeof en> = { en, ru };

/** The texts in the present language. */
export const volumeTexts = () => all[language.lang];
