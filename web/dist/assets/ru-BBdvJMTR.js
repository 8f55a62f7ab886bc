const a={nav:"Жалобы"};export{a as default};
