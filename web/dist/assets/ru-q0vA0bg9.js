const e={nav:"Жалобы",fields:{keep_days:"Дни"}};export{e as default};
